"""Metrics, messages, events and the status page, with the real Prometheus, rsyslog, an SMTP server and Chromium. One story, in order."""

import base64
import contextlib
import http.server
import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import threading
import time
import urllib.parse
import urllib.request
import xml.dom.minidom

import pytest

from process_cluster import NODES, OUTSIDE, ProcessCluster, peers, pytestmark  # noqa: F401
from supervised import TOP, wait_for

A, STATUS = "a.example", "status.example"
SITES = f"[site {A}]\naddress = nfs\nuser = 1001\n[site {STATUS}]\naddress = nfs\nuser = 1002\ndashboard = yes\npassword = / /.htpasswd\n"
OPTIONS = (f"metrics-from = {OUTSIDE}\nsyslog = {OUTSIDE}\nmail-relay = {OUTSIDE}\nnotify = ops@example.org, http://{OUTSIDE}/hook\n"
           f"heartbeat = http://{OUTSIDE}/beat\n")
MARKUP = "<img src=x onerror=document.title=1>\"\\"
ALARM = """import os, socket, time
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(%r, os.environ["NOTIFY_SOCKET"].replace("@", "\\0"))
time.sleep(1e6)""" % (f"ALARM=quota: {A} {MARKUP}".encode() + b"\r.\r\xff")


class Hook(http.server.BaseHTTPRequestHandler):
    status, posts, beats = 200, [], []

    def do_GET(self):
        self.beats.append(self.path)
        self.send_error(200)

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.posts.extend([body] * (self.status == 200))
        self.send_error(self.status)


@pytest.fixture(scope="module")
def h(image_programs):
    with ProcessCluster(OPTIONS, SITES) as cluster, peers.mail_server(OUTSIDE) as cluster.mail, http.server.HTTPServer((OUTSIDE, 80), Hook) as hook:
        threading.Thread(target=hook.serve_forever, daemon=True).start()
        with peers.running(peers.prometheus(cluster.directory, "127.0.0.1:9090", [f"{cluster.address(name)}:9746" for name in NODES])):
            cluster.start()
            cluster.wait_ready()
            cluster.put(A, {"index.php": "<?php sleep((int)($_GET['s'] ?? 0)); http_response_code((int)($_GET['c'] ?? 200));", "a.txt": "text"})
            cluster.put(STATUS, {".htpasswd": "ops:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n"})
            yield cluster
        hook.shutdown()


@pytest.fixture(scope="module")
def browser(h):
    from selenium import webdriver
    options = webdriver.ChromeOptions()
    for flag in ("headless", "disable-gpu", "disable-quic", "disable-background-networking", "disable-component-update", "no-proxy-server",
                 "ignore-certificate-errors", f"host-resolver-rules=MAP {STATUS} {h.address('web1')}", *["no-sandbox"] * (os.geteuid() == 0)):
        options.add_argument(f"--{flag}")
    options.ignore_local_proxy_environment_variables()
    with webdriver.Chrome(options=options, service=webdriver.chrome.service.Service(shutil.which("chromedriver"))) as driver:
        driver.get(f"https://ops:password@{STATUS}/")
        yield driver


def shown(browser, selector):
    return browser.execute_script("return [...document.querySelectorAll(arguments[0])].map(one => one.textContent).join('|')", selector)


def fetch(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as response:
        return response.read().decode()


def query(expression):
    return [float(row["value"][1])
            for row in json.loads(fetch(f"http://127.0.0.1:9090/api/v1/query?query={urllib.parse.quote(expression)}"))["data"]["result"]]


def sender(h):
    def only():
        names = [name for name, node in h.nodes.items() if node.alive and name != "php1" and "sends" in node.supervised.status("notify")["why"]]
        return len(names) == 1 and names[0]
    return wait_for("one sender", only)


def test_requests_are_counted_and_a_client_cannot_forge_them(h):
    for path in ("/", "/?s=1", "/?c=500", "/a.txt", "/missing"):
        h.get(A, path, **{"User-Agent": "x\t# 500 9000000 x.php"})
    wait_for("the requests", lambda: query(f'sort(supervisor_site_requests_total{{site="{A}"}} > 0)') == [1, 1, 3])
    assert query(f'supervisor_site_page_seconds_count{{site="{A}"}}') == [3]
    assert query(f'supervisor_site_page_seconds_bucket{{site="{A}",le="0.5"}}')[0] <= 2
    assert re.fullmatch(rf'\S+ {OUTSIDE} {A} - \[.*\] "GET /a.txt HTTP/1.1" 200 4 "-" "x\\t# 500 9000000 x.php"\n',
                        h.do("web1", "log", f"access-log@{A}", "--grep", "/A.TXT", "--since=1h").stdout)
    assert h.do("web1", "log", f"access-log@{A}", "--since=2999-01-01").stdout == ""
    with socket.create_connection((h.address("web1"), 80)) as slow:
        slow.sendall(f"GET /?s=20 HTTP/1.0\r\nHost: {A}\r\n\r\n".encode())
        wait_for("a busy worker", lambda: query(f'supervisor_site_busy_workers{{site="{A}"}}') == [1])


def test_promtool_accepts_the_metrics_and_the_rules_and_panels_use_only_those(h):
    folder = pathlib.Path(TOP, "services/operation/monitor")
    for name in NODES:
        subprocess.run(peers.program("/usr/bin/promtool", "check", "metrics"), input=fetch(f"http://{h.address(name)}:9746/metrics").encode(),
                       check=True)
    subprocess.run(peers.program("/usr/bin/promtool", "check", "rules", folder / "alerts.yml"), check=True)
    for panel in json.loads((folder / "grafana.json").read_text())["panels"]:
        query(panel["targets"][0]["expr"])
    for name in re.findall(r"supervisor_(\w+)", (folder / "grafana.json").read_text() + (folder / "alerts.yml").read_text()):
        assert f'{{"{name.removesuffix("_bucket")}",' in (folder / "catalog.c").read_text()


def test_a_site_gets_no_metrics_and_cannot_send_a_report(h):
    with h.network.enter(h.network.name(h.nodes["php1"].index)):
        for address in ("127.0.0.1", h.address("php1"), h.address("data1")):
            with pytest.raises(TimeoutError):
                socket.create_connection((address, 9746), 1)
        with socket.create_connection((h.address("data1"), 499), 30) as report, contextlib.suppress(ConnectionError):
            report.sendall(b"boot 1\nevent 2026-01-01T00:00:00.000Z node forged\n\0")
            assert report.recv(1) == b""
    assert h.ask("data1", "events", "--grep=forged") == []
    assert "sites cannot use" in h.change("metrics-from = .*", f"metrics-from = {h.address('php1')}", code=1).stderr


def test_a_syslog_server_gets_the_lines_from_before_its_start_and_after_a_rotation(h):
    got = h.directory / "syslog"
    (h.directory / "rsyslog.conf").write_text('module(load="imtcp") input(type="imtcp" port="514")\n'
                                              f'$template t,"%hostname% %app-name% %msg%\\n"\n*.* {got};t\n')
    with peers.running(peers.program("/usr/sbin/rsyslogd", "-niNONE", "-M", peers.find(f"{peers.LIBRARIES}/rsyslog"),
                                     "-f", h.directory / "rsyslog.conf")):
        wait_for("an old line", lambda: got.exists() and re.search(f"(?m)^web1 access-log@{A} {OUTSIDE} .*/a.txt", got.read_text()))
        for number in range(200):
            h.get(A, f"/a.txt?line={number}&{'x' * 1500}")
        wait_for("each line once", lambda: re.findall(r"line=(\d+)", got.read_text()) == list(map(str, range(200))))
        h.change("syslog = .*", "")


def test_the_status_page_needs_its_password(h):
    good, bad = ({"Authorization": "Basic " + base64.b64encode(login).decode()} for login in (b"ops:password", b"ops:guess"))
    wait_for("the page", lambda: "<h1>testing</h1>" in h.get(STATUS, secure=True, **good)[1])
    assert [h.get(STATUS)[0], h.get(STATUS, secure=True)[0], h.get(STATUS, secure=True, **bad)[0]] == [301, 401, 401]
    assert h.get(STATUS, "/.htpasswd", True, **good)[0] == h.get(STATUS, "/.well-known/acme-challenge/x")[0] == 404
    (h.data / A / "page.html").symlink_to("/run/dashboard/page.html")
    assert h.get(A, "/page.html")[0] == 403
    assert "found no password" in h.change("password = / ", "password = /admin ", code=1).stderr
    assert xml.dom.minidom.parseString(h.do("data1", "diagram").stdout).documentElement.tagName == "svg"


def about(h, words):
    """The lines of all mails. Without DRBD, this cluster also reports that it has only one copy."""
    return [line for message in h.mail for line in message.get_payload().splitlines() if words in line and line[0] != " "]


def test_the_death_of_the_sender_is_told_once_shown_and_remembered(h, browser):
    lost = wait_for("a data node sends", lambda: sender(h) != "web1" and sender(h))
    other, = {"data1", "data2"} - {lost}
    address = shown(browser, f"#node-{lost} .held .address")
    assert address and query('ALERTS{alertname="NodeDead"}') == [] and Hook.beats
    h.kill(lost)
    wait_for("the picture", lambda: shown(browser, f"#node-{other} .held .address") == "db|nfs")
    assert shown(browser, f"#node-{lost} .state") == "✕ down"
    wait_for("the alert", lambda: query(f'ALERTS{{alertname="NodeDead",alertstate="firing",member="{lost}"}}'))
    assert query("sum(supervisor_failovers_total)") == [1]
    wait_for("the mail", lambda: about(h, f"{lost} is out"))

    h.kill(other)
    wait_for("a mail without any storage", lambda: about(h, f"{other} is out"))
    h.start(lost, other)
    h.wait_ready()
    wait_for("a data node sends again", lambda: sender(h) != "web1")
    events = h.do(lost, "events", "--since=1h").stdout
    assert events.count(f"{lost} is dead") == 1 and re.search(rf"{other} +address +took over {address}, [\d.]+ s after {lost} was", events)
    assert events.splitlines() == sorted(events.splitlines())
    assert about(h, "is out") == [f"PROBLEM: {name} is out of service" for name in (lost, other)]


def test_an_alarm_of_two_nodes_is_one_message_and_its_text_stays_text(h, browser):
    (h.data / "alarm.py").write_text(ALARM)
    for name in ("php1", "web1"):
        node = h.nodes[name].supervised
        node.write("services/alarm.service", "start = /usr/bin/python3 /data/alarm.py\n")
        node.write("profiles/test.profile", pathlib.Path(node.config, "profiles/test.profile").read_text() + "services = alarm\n")
        h.do(name, "reload")
    wait_for("the alarm and its event", lambda: MARKUP in shown(browser, "small") and MARKUP in shown(browser, "bdi"))
    assert browser.execute_script("return document.images.length") == 0
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {"width": 360, "height": 740, "deviceScaleFactor": 1, "mobile": True})
    assert browser.execute_script("return document.documentElement.scrollWidth") == 360
    wait_for("the webhook", lambda: [one for post in Hook.posts for one in post["problems"] if MARKUP in one["detail"]], 120)
    assert about(h, "quota") == [f"PROBLEM: alarm quota of {A}"] and not any("<" in post["text"] for post in Hook.posts)


def test_a_recipient_that_fails_raises_an_alarm_and_doubles_no_message_of_another(h):
    def posted():
        return [one["resolved"] for post in Hook.posts for one in post["problems"] if "php1" in one["title"]]

    Hook.status = 500
    assert "HTTP status 500" in h.do("data1", "notify", "test", code=1).stderr
    h.kill("php1")
    for name in ("data1", "data2"):
        wait_for(f"{name} has tried", lambda: "cannot be delivered" in h.do(name, "why").stdout, 120)
    Hook.status = 200
    wait_for("the late webhook", posted)
    h.start("php1")
    wait_for("the end", lambda: True in posted(), 120)
    time.sleep(10)
    assert posted() == [False, True] and about(h, "php1 is out") == [f"{word}: php1 is out of service" for word in ("PROBLEM", "RESOLVED")]
    assert not any("cannot be delivered" in h.do(name, "why").stdout for name in NODES)


def test_a_drain_does_not_wait_for_the_connections_of_reports(h):
    assert "holds nothing" in h.do("data1", "drain", "--force", code=1).stderr  # 1: these nodes have no DRBD
    h.do("data1", "undrain")
    h.wait_ready()


def test_a_page_without_news_says_so(h, browser):
    assert not shown(browser, ".stale:not([hidden])")
    h.kill("web1")
    wait_for("the banner", lambda: shown(browser, ".stale:not([hidden])"))
