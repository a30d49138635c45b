"""disk_free_space() gave the free space of all sites. Backup plugins believed it, and filled the quota."""

import pathlib

from scripted import Scripted


def test_a_site_sees_its_quota_as_the_size_of_the_disk(tmp_path: pathlib.Path) -> None:
    vm = Scripted(tmp_path)
    told = vm.run(vm.format(tmp_path / "disk", "norefcount"), """
        mkdir /data/a.example /data/b.example /run/quota; chown 1001 /data/a.example; chown 1002 /data/b.example
        ln -s vda /dev/drbd0; /supervisor worker quota &
        until grep -qs b.example /run/quota/sites; do sleep 1; done
        room() { /init as $1 stat -f -c '%S %b %a %c %d' /srv/$2; }
        fill() { /init as 1002 dd if=/dev/zero of=/srv/b.example/$1 bs=64k count=$2 conv=fsync; }
        say empty room 1002 b.example
        fill half 16; say half room 1002 b.example/half
        say unlimited room 1001 a.example
        say neighbour room 1001 b.example
        say node room 0 b.example
        fill rest 99; say full room 1002 b.example""", site_keys="quota = 2M\n")

    def room(name: str) -> tuple[int, ...]:
        """KiB in all and free, then files in all and free."""
        block, blocks, free, *files = map(int, told[name].split())
        return blocks * block >> 10, free * block >> 10, *files

    assert [room(name) for name in ("empty", "half", "full")] == [(2048, 2048, 256, 255), (2048, 1024, 256, 254), (2048, 0, 256, 253)]
    assert all(room(name)[1] > 20 << 10 for name in ("unlimited", "neighbour", "node"))
