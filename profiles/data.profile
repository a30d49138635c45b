# A data node: one half of the replicated disk, the filesystem on it, and the NFS server of its addresses.
description = replicated storage, served over NFSv4
role = data
boot-modules = virtio_pci virtio_blk virtio_net virtio_console virtio-rng crc32c_generic button evdev i6300esb
# Disks of other kinds; sd_mod last: once it is loaded, they are there.
boot-modules = virtio_scsi ahci nvme sd_mod
# A machine whose supervisor hangs is reset by it. Longer than any stall that a busy host gives its machines; the fencing does not wait
# for it (but for strict-reads).
watchdog = 30s
# The unmount gives back the locks of all cached files. It has a shorter deadline of its own, unless it makes progress.
shutdown-timeout = 5m
# No service here loads a module later on, and nobody else is to.
lock-down = yes
# Of several alarms the first service's is shown to the other nodes: name servers and updates come last.
services = log kernel names network clock-server gossip settings-store agent %{operator} share-dirs serve@%{leases.data} share-owner@%{sites.standing} %{share-owners} %{access-log-store} old-sessions task-results ocfs2-space scrub quota-watch %{mail} certificates database@%{databases} floating-ip@%{hetzner.address} monitor metrics@%{metrics-port} %{syslog} history backup %{notify} memory nameserver@%{nameservers} %{updates}
on-request = ocfs2-check quota-recount
