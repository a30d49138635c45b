"""What the operator needs to know of an imported site before the DNS records are changed."""

import contextlib
import dataclasses
import re
import time

import importer.move
from connection.clusters import ClientError
from connection.transport import Transport
from importer.move import Job
from importer.section import Summary
from installation import cluster_file

TRIES, PAUSE_S = 5, 3  # the site has just been opened
ERRORS_MAX = 10
# It runs as the site, which reaches the web nodes also where this machine does not.
FETCH = """foreach (array_slice($argv, 2) as $node) {
    $curl = curl_init("https://$argv[1]/");
    curl_setopt_array($curl, [CURLOPT_CONNECT_TO => ["::$node:443"], CURLOPT_SSL_VERIFYPEER => 0, CURLOPT_SSL_VERIFYHOST => 0,
        CURLOPT_CONNECTTIMEOUT => 20, CURLOPT_TIMEOUT => 180, CURLOPT_WRITEFUNCTION => fn($curl, $data) => strlen($data)]);
    curl_exec($curl);
    if ($status = curl_getinfo($curl, CURLINFO_RESPONSE_CODE)) exit("$status " . curl_getinfo($curl, CURLINFO_REDIRECT_URL));
}
echo curl_error($curl);"""


@dataclasses.dataclass
class Report:
    source: str
    site: str = ""
    state: str = "refused"  # or unfinished, or imported
    error: str = ""
    pages: dict[str, str] = dataclasses.field(default_factory=dict)  # by host name: the status, and perhaps a location
    php_errors: list[str] = dataclasses.field(default_factory=list)
    dns: list[str] = dataclasses.field(default_factory=list)
    not_moved: list[str] = dataclasses.field(default_factory=list)

    @property
    def is_fine(self) -> bool:
        return self.state == "imported" and all(re.match(r"[234]\d\d|suspended", page) for page in self.pages.values())

    def text(self) -> str:
        lines = [("error", line) for line in self.error.splitlines()]
        lines += [("front page", f"https://{host}/: {page}") for host, page in self.pages.items()]
        for label, texts in (("PHP error", self.php_errors), ("DNS", self.dns), ("not moved", self.not_moved)):
            lines += [(label, text) for text in texts]
        return "\n".join([f"{self.site or self.source}: {self.state}", *(f"  {label:11} {text}" for label, text in lines)])


def front_page(transport: Transport, job: Job, host: str, summary: Summary, tries: int) -> str:
    nodes = [node["address"] for node in summary["nodes"] if node["role"] == "web"]
    try:
        page = importer.move.run(transport, "run", job.site, "--", "php", "-r", FETCH, host.replace("*", "any"), *nodes).stdout
    except ClientError as error:
        page = str(error)
    if page.startswith(("2", "3", "401")) or tries == 1:
        return " ".join(page.split())[:300]
    time.sleep(PAUSE_S)
    return front_page(transport, job, host, summary, tries - 1)


def php_errors(transport: Transport, job: Job) -> list[str]:
    found = []
    for node in (node for node in transport.cluster.vms if node.role == "php"):
        with contextlib.suppress(ClientError):  # a node that is down has run no page
            for service in ("php-cgi", "apache"):
                log = transport.capture(node, ["log", f"{service}@{job.site}", "--lines=50"]).stdout
                found += re.findall(r"(?:PHP (?:Fatal error|Parse error|Warning)|[^\s]*\.htaccess): .{1,300}", log)
    return list(dict.fromkeys(found))[:ERRORS_MAX]


def web_addresses(summary: Summary) -> str:
    if any(cluster_file.values(summary["text"], key) for key in ("proxy-protocol-from", "trusted-proxy")):
        return "your balancer"
    sections = [part for part in cluster_file.sections(summary["text"]) if re.match(r"(?i)\s*\[\s*address", part)]
    moving = [value.partition("/")[0] for part in sections if cluster_file.values(part, "role") == ["web"]
              for key in ("address", "address6") for value in cluster_file.values(part, key)]
    return " and ".join(moving or [node.get("endpoint", node["address"]) for node in summary["nodes"] if node["role"] == "web"])


def complete(report: Report, transport: Transport, job: Job, summary: Summary) -> None:
    roots = job.account.roots
    hosts = {root: host for host, root in roots.items() if not host.startswith("www.")} | {roots[job.account.name]: job.account.name}
    for host in hosts.values():
        report.pages[host] = "suspended" if job.account.suspended else front_page(transport, job, host, summary, 2 if report.pages else TRIES)
    report.php_errors = php_errors(transport, job)
    names = next(site["names"] for site in summary["sites"] if site["host"] == job.account.name)
    report.dns = [f"point {' '.join(names)} at {web_addresses(summary)}, and remove old AAAA records"]
