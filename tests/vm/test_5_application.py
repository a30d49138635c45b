"""DokuWiki as Debian has it, put into a share that is in use, and written through its own pages while machines die."""

import time

from nodes import DEADLINE_S, wait_for
from reader import Reader
from wiki import Writer, pack, picture

PAGE = "doku.php?id=order"
TEXT = "====== Order ======\nTwelve boxes, {} {{{{:order.png|The boxes}}}}"
ONE_BY_ONE = ("data1", "php1", "web1")


def test_a_wiki_is_written_and_read_while_machines_die(cluster, measured, tmp_path):
    """data1, then php1, then web1: each is switched on again before the next one dies."""
    pack(tmp_path / "wiki.tar.gz")
    with open(tmp_path / "wiki.tar.gz", "rb") as archive:
        cluster.feed("data1", ["fill", "a.example/wiki"], archive)
    writer, content = Writer(f"http://127.0.0.1:{cluster.port}/wiki/", DEADLINE_S), picture()
    wait_for("the PHP machines see it", lambda: writer.ask("doku.php")[0] == 200)
    writer.install()
    writer.log_in()
    writer.upload("order.png", content)
    writer.write("order", TEXT.format("nobody is dead"))
    for at, node in enumerate(ONE_BY_ONE):
        cluster.wait_ready(ONE_BY_ONE[:max(0, at - 1)])  # a majority of the voters is there all the time
        with Reader(writer, PAGE, b"Twelve boxes", b"Log Out") as reader:
            reader.reads_on()
            cluster.demo("kill", node)
            killed = time.monotonic()
            reader.reads_on()
            writer.write("order", TEXT.format(f"{node} is dead"))
            measured(f"a wiki without {node}: a page is written after, s", round(time.monotonic() - killed, 1))
        assert all(begun < killed for begun, _, _ in reader.bad), reader.bad
        assert len(reader.bad) <= (node != "data1"), reader.bad
        assert f"{node} is dead" in writer.page(PAGE)
        assert writer.ask("lib/exe/fetch.php?media=order.png") == (200, content)
        cluster.demo("start", node)
    cluster.wait_home()
    assert writer.page(PAGE + "&do=revisions").count('name="rev2[]"') >= 1 + len(ONE_BY_ONE)
