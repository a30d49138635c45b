"""`supervisor -H … mail`, with the shipped sandboxes of `operator` and `mail`, on two data nodes that share a directory."""

import json
import os

from operated_cluster import Operated, operated, pytestmark  # noqa: F401
from sandboxed_site import NOTHING
from served_address import serve


class WithMail(Operated):
    def cluster_file(self):
        return f"mail-relay = 127.0.0.1:2525\n{super().cluster_file()}"

    def services(self, node):
        return {**super().services(node), "share-dirs": NOTHING}

    def start(self, *names):
        more = self.start_more
        for name, node in self.nodes.items():
            self.start_more = more + " mail" * (node.role == "data")
            super().start(name)


def test_the_operator_cleans_the_queue_of_a_suspended_site():
    with operated(WithMail) as cluster:
        cluster.run("suspend", "a.example", "--yes")
        queue = cluster.data / "a.example/.mail"
        queue.mkdir(0o700, parents=True)
        for name, script in (("1.mail", "uploads/x.php:1"), ("2.refused", "order.php:7")):
            (queue / name).write_text(f"to@x.example\nX-Queue-Script: {script}\n\ntext\n")
        for path in (queue, *queue.iterdir()):
            os.chown(path, 1001, 1001)
        with serve(cluster.nodes["data2"].supervised, "nfs"):
            row, = json.loads(cluster.run("mail", "list", "--json", key="read").stdout)
            assert (row["state"], row["waiting"], row["refused"]) == ("suspended", 1, 1)
            assert cluster.run("mail", "log", "a.example", key="read").stdout == ""
            assert "script: uploads/x.php:1" in cluster.run("mail", "queue", "a.example", key="operate").stdout
            for key, words in (("read", ["queue"]), ("read", ["resend"]), ("operate", ["delete", "--yes"])):
                assert "needs the role" in cluster.run("mail", words[0], "a.example", *words[1:], key=key, code=1).stderr
            assert "a.example will send its waiting mail (1)" in cluster.run("resume", "a.example", code=1).stderr
            assert cluster.run("--node=data1", "mail", "delete", "a.example", "--grep=uploads/", "--yes").stdout == "1 deleted\n"
            cluster.run("mail", "resend", "a.example", key="operate")
        assert os.listdir(queue) == ["2.mail"]
