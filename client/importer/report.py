"""What the operator needs to know of an imported site before the DNS records are changed."""

import contextlib
import dataclasses
import html
import json
import re
import time
import urllib.parse

import importer.move
import importer.section
from connection import document
from connection.clusters import ClientError
from connection.transport import Transport
from importer.account import Account, one_line
from importer.move import Job
from importer.section import Summary

TRIES, PAUSE_S = 5, 3  # the site has just been opened
ERRORS_MAX, LINKS_MAX, FOLDERS_MAX = 10, 20, 30
WORKS = re.compile(r"[23]\d\d|401|suspended")
# These run as the site, which reaches the web nodes also where this machine does not. No request goes anywhere else.
FETCH = r"""function fetch($url, &$text = null) {
    foreach ($GLOBALS['input']['nodes'] as $node) {
        [$curl, $text] = [curl_init($url), ''];
        curl_setopt_array($curl, [CURLOPT_CONNECT_TO => ["::$node:443"], CURLOPT_SSL_VERIFYPEER => 0, CURLOPT_SSL_VERIFYHOST => 0,
            CURLOPT_CONNECTTIMEOUT => 20, CURLOPT_TIMEOUT => 180,
            CURLOPT_WRITEFUNCTION => function ($curl, $data) use (&$text) { if (strlen($text) < 1e6) $text .= $data; return strlen($data); }]);
        curl_exec($curl);
        if ($status = curl_getinfo($curl, CURLINFO_RESPONSE_CODE)) return trim("$status " . curl_getinfo($curl, CURLINFO_REDIRECT_URL));
    }
    return curl_error($curl);
}
foreach ($input['urls'] as $url)
    $found[] = [fetch($url, $text), preg_match_all('/\s(?:href|src)=["\']([^"\'<>\s]{1,300})["\']/i', $text, $links) ? $links[1] : []];
echo json_encode($found, JSON_INVALID_UTF8_SUBSTITUTE);"""
LACKING = """foreach ($input as $i => [$kind, $name])
    if (!match ($kind) {
        'extension' => extension_loaded($name), 'folder' => is_dir($name) && is_writable($name), 'file' => file_exists($name),
        'setting' => (ini_get_all()[$name]['access'] ?? 0) & INI_PERDIR,
        'program' => array_filter(str_contains($name, '/') ? [''] : explode(':', getenv('PATH')), fn($folder) => is_file("$folder/$name")),
    }) echo "$i ";"""


@dataclasses.dataclass
class Report:
    source: str
    site: str = ""
    state: str = "refused"  # or unfinished, or imported
    result: str = "refused"  # as of the other `site` verbs (docs/operate/settings.md)
    error: str = ""
    pages: dict[str, str] = dataclasses.field(default_factory=dict)  # by host name: the status, and perhaps a location
    failed_urls: dict[str, str] = dataclasses.field(default_factory=dict)  # likewise: links of those pages, and folders with a .htaccess
    php_errors: list[str] = dataclasses.field(default_factory=list)
    dns: list[str] = dataclasses.field(default_factory=list)
    not_moved: list[str] = dataclasses.field(default_factory=list)
    lost: list[str] = dataclasses.field(default_factory=list)  # the first of not_moved
    unsupported_php: list[str] = dataclasses.field(default_factory=list)
    no_ssh_key: bool = False
    arriving: bool = False

    @property
    def is_fine(self) -> bool:
        """A link may have been dead on the old server too."""
        return (self.state == "imported" and not self.lost and all(map(WORKS.match, self.pages.values()))
                and all(status.startswith("4") for status in self.failed_urls.values()))

    def text(self) -> str:
        lines = [("error", line) for line in self.error.splitlines()]
        lines += [("front page", f"https://{host}/: {page}") for host, page in self.pages.items()]
        lines += [("other page", f"{url}: {status}") for url, status in self.failed_urls.items()]
        for label, texts in (("PHP error", self.php_errors), ("DNS", self.dns), ("not moved", self.not_moved)):
            lines += [(label, text) for text in texts]
        lines += [("arriving", "no tasks, database events, mail or outgoing connections until one of its names leads here"),
                  ("", f"or until you run `site set {self.site} arriving=no`; then stop its tasks on the old host")] * self.arriving
        return "\n".join([f"{self.site or self.source}: {self.state}", *(f"  {label:11} {text}" for label, text in lines)])


def text_of(reports: list[Report]) -> str:
    groups = {"Their PHP version is not supported": [f"{one.site} ({', '.join(one.unsupported_php)})" for one in reports if one.unsupported_php],
              "Failed": [one.site or one.source for one in reports if not one.is_fine],
              "No SSH key, so the owner cannot reach the files": [one.site for one in reports if one.no_ssh_key]}
    ordered = sorted(reports, key=lambda report: (not report.unsupported_php, report.is_fine))
    return "\n\n".join([*(f"{title}: {' '.join(sites)}" for title, sites in groups.items() if sites), *(report.text() for report in ordered)])


def fetch(transport: Transport, job: Job, urls: list[str], summary: Summary) -> list[tuple[str, list[str]]]:
    """The status and the links of each. The site can write anything here."""
    data = {"urls": urls, "nodes": [node["address"] for node in summary["nodes"] if node["role"] == "web"]}
    try:
        found = json.loads(importer.move.run_php(transport, job.site, FETCH, data)) if urls else []
        return [(one_line(str(status)), list(map(str, links))) for _, (status, links) in zip(urls, found, strict=True)]
    except (ClientError, ValueError, TypeError) as error:
        return [(one_line(f"no response: {error}"), [])] * len(urls)


def own_urls(account: Account, base: str, links: list[str]) -> list[str]:
    urls = []
    for link in links:
        with contextlib.suppress(ValueError):
            url = urllib.parse.urlsplit(urllib.parse.urljoin(base, html.unescape(link)))
            if url.scheme in ("http", "https") and (url.netloc in account.roots or url.netloc == f"www.{account.name}"):
                urls.append(url._replace(scheme="https", path=url.path or "/", fragment="").geturl())
    return [url for url in dict.fromkeys(urls) if url != base]


def check_pages(report: Report, transport: Transport, job: Job, hosts: dict[str, str], summary: Summary) -> None:
    """`hosts` has one for each root. A missing file is enough for Apache to read the .htaccess of its folder."""
    account, links = job.account, []
    for host in hosts.values():
        url = f"https://{host.replace('*', 'any')}/"
        for again in range(2 if report.pages else TRIES):
            time.sleep(PAUSE_S if again else 0)
            [(status, found)] = fetch(transport, job, [url], summary)
            if WORKS.match(status):
                break
        report.pages[host] = status
        for target in own_urls(account, url, status.split()[1:2] if status.startswith("3") else []):
            links.append(url := target)
            [(_, found)] = fetch(transport, job, [url], summary)
        links += own_urls(account, url, found)[:max(LINKS_MAX // len(hosts), 2)]
    folders = []
    for folder in account.ruled:
        if root := max((root for root in hosts if f"{folder}/".startswith(root.rstrip("/") + "/")), key=len, default=""):
            path = urllib.parse.quote(folder.removeprefix(root.rstrip("/")), errors="surrogateescape")
            folders += [f"https://{hosts[root].replace('*', 'any')}{path}/missing-file.css"] * (folder != root)
    if folders[FOLDERS_MAX:]:
        account.leave(f"not checked: {len(folders) - FOLDERS_MAX} of {len(folders)} .htaccess files")
    urls = links + folders[:FOLDERS_MAX]
    report.failed_urls = {url: status for url, (status, _) in zip(urls, fetch(transport, job, urls, summary))
                          if not WORKS.match(status) and (url in links or not status.startswith("4"))}


def check_needs(transport: Transport, job: Job) -> None:
    needs = {need: note for need, note in job.account.needs.items() if need[0] != "program" or job.keys.get("cron")}
    lacking = importer.move.run_php(transport, job.site, LACKING, list(needs)).split() if needs else []
    notes = [(kind, note) for number, ((kind, _), note) in enumerate(needs.items()) if str(number) in lacking]
    job.account.not_moved[len(job.account.lost):0] = [note for kind, note in notes if kind != "setting"]
    for note in (note for kind, note in notes if kind == "setting"):
        job.account.lose(note)


def php_errors(transport: Transport, job: Job) -> list[str]:
    found = []
    for node in (node for node in transport.cluster.vms if node.role == "php"):
        with contextlib.suppress(ClientError):  # a node that is down has run no page
            for service in ("php-cgi", "apache"):
                log = transport.capture(node, ["log", f"{service}@{job.site}", "--lines=50"]).stdout
                found += re.findall(r"(?:PHP (?:Fatal error|Parse error|Warning)|[^\s]*\.htaccess): .{1,300}", log)
    return list(dict.fromkeys(found))[:ERRORS_MAX]


def web_addresses(summary: Summary) -> str:
    file = document.read(summary["text"])
    if file.values("proxy-protocol-from") or file.values("trusted-proxy"):
        return "your balancer"
    moving = [word.partition("/")[0] for section in file.of_kind("address") if section.word("role") == "web"
              for key in ("address", "address6") for word in section.words(key)]
    return " and ".join(moving or [node.get("endpoint", node["address"]) for node in summary["nodes"] if node["role"] == "web"])


def complete(report: Report, transport: Transport, job: Job, summary: Summary) -> None:
    account, roots = job.account, job.account.roots
    report.unsupported_php = sorted(account.php_versions - set(summary["php_versions"]))
    report.arriving = bool(importer.section.arrival_of(importer.move.run(transport, "config").stdout, account.name))
    report.no_ssh_key = not job.keys.get("ssh-key")
    for note in job.progress.notes:
        account.leave(note)
    for note in job.progress.lost:
        account.lose(note)
    hosts = {root: host for host, root in sorted(roots.items(), key=lambda pair: not pair[0].startswith("www."))}
    hosts |= {roots[account.name]: account.name}
    if account.suspended:
        report.pages = dict.fromkeys(hosts.values(), "suspended")
        for note in account.needs.values():
            account.leave(f"not checked: {note}")
    else:
        check_pages(report, transport, job, hosts, summary)
        check_needs(transport, job)
    report.php_errors = php_errors(transport, job)
    names = next(site["names"] for site in summary["sites"] if site["host"] == job.account.name)
    report.dns = [f"point {' '.join(names)} at {web_addresses(summary)}, and remove old AAAA records"]
