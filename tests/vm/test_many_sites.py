"""A thousand sites, WordPress with a page cache among them. The tests run in order, on one cluster."""

import concurrent.futures
import io
import re
import subprocess
import time
import urllib.parse
import urllib.request
import uuid

import pytest

from blog import Blogger
from browser import Browser
from nodes import NODES, UP_S, CommandFailed, of_role, own_machines, recipe, wait_for
from reader import Reader

SITES = 1000
BLOG = "wordpress.example"
PATIENCE_S = 600


def make_sites(cluster):
    """Only a quorum runs meanwhile. Six emulated machines can fill two cores, and the data nodes give this work a low priority."""
    cluster.demo("down", timeout=UP_S)
    assert "does not answer" in cluster.demo("--sites", str(SITES), "--deadline", "1", "up", code=1, timeout=UP_S).stderr
    for node in ("php1", "php2", "web2"):
        cluster.demo("kill", node)
    cluster.wait_ready(of_role("data"), PATIENCE_S)
    cluster.wait_seeds(SITES)


@pytest.fixture(scope="module")
def many():
    with own_machines("many-sites") as cluster:
        cluster.up_with("wordpress", "--sites", "10")  # on a slow host, the installer times out while a thousand directories are made
        make_sites(cluster)
        cluster.boot_with_sites(SITES)
        yield cluster


@pytest.fixture(scope="module")
def author(many):
    blogger = Blogger(f"http://127.0.0.1:{many.port}/", PATIENCE_S)
    blogger.log_in(recipe.application.USER, many.password())
    blogger.choose_permalinks()
    return blogger


@pytest.fixture(scope="module")
def ssh(many, tmp_path_factory):
    """The owners of the blog and of s3.example, which gets a database. s4.example gets a short idle-stop and a quota."""
    key = tmp_path_factory.mktemp("owner") / "key"
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
    line = "ssh-key = " + key.with_suffix(".pub").read_text()
    text = many.cluster_file().replace(f"{BLOG}]\n", f"{BLOG}]\n{line}").replace("[site s3.example]\n", f"[site s3.example]\n{line}database = yes\n")
    many.applied = text.replace("idle-stop = 2m\n\n[site s5.", "idle-stop = 10s\nquota = 2M\n\n[site s5.")
    many.apply(many.applied)

    def run(site, command, text=""):
        return subprocess.run(["ssh", "-F", "none", "-o", f"UserKnownHostsFile={key}.known", "-o", "StrictHostKeyChecking=accept-new",
                               "-o", "BatchMode=yes", "-o", "IdentitiesOnly=yes", "-i", key, "-p", str(many.port + recipe.SSH_ABOVE),
                               f"{site}@127.0.0.1", command], input=text, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
    wait_for("sshd", lambda: run(BLOG, "logs").returncode == 0)
    return run


def serves(many, number):
    status, body = many.get("/", f"s{number}.example")
    return status == 200 and body.startswith(f"s{number}.example on php")


def home_of(number):
    """As placement.lua."""
    return of_role("php")[(recipe.PORT + number) * 0x9e3779b9 >> 31 & 1]


def has_traces(many, node, site):
    return any(service["name"].endswith(f"@{site}") for service in many.status(node)["services"]) or f"/{site} " in many.read(node, "/proc/mounts")


def visit(browser, url, **headers):
    request = urllib.request.Request(urllib.parse.urljoin(browser.top, url), headers=headers)
    with browser.opener.open(request, timeout=PATIENCE_S) as response:
        return response.headers["X-Page-Cache"], response.read().decode()


def stranger(author):
    return Browser(author.top, PATIENCE_S)


def cached(author, url):
    return wait_for(f"a hit of {url}", lambda: (found := visit(stranger(author), url))[0] == "hit" and found[1])


def test_a_site_wakes_for_a_request_and_sleeps(many, ssh):
    assert not any(has_traces(many, node, "s4.example") for node in NODES)
    assert serves(many, 4)
    assert any(has_traces(many, node, "s4.example") for node in of_role("php"))
    wait_for("it sleeps", lambda: int(many.read(home_of(4), "/sys/fs/cgroup/supervisor/slice=s4.example/memory.swap.current")))
    assert [many.get("/", f"s{number}.example")[1].split()[-1] for number in range(7, 11)] == list(map(home_of, range(7, 11)))


def test_one_awake_site_watches_the_file_server_for_the_others(many):
    """Each one sent a request every two seconds."""
    numbers = [number for number in range(12, 30, 2) if home_of(number) == "php1"]

    def watchers():
        names = [path.removeprefix("/srv/") for path, (source, _, _) in many.mounts("php1").items() if ".101:/s" in source]
        before = {name: many.asked("php1", "STATFS", name) for name in names}
        time.sleep(8)
        return [name for name in names if many.asked("php1", "STATFS", name) > before[name] + 1]

    assert all(serves(many, number) for number in numbers)
    first, = wait_for("a watcher", watchers)
    many.do("php1", "restart", f"share@{first}", "--force")
    assert all(serves(many, number) for number in numbers)
    second, = wait_for("the next one", watchers)
    assert second != first


def test_a_static_file_is_logged_and_wakes_nothing(many):
    many.send("data2", "s11.example", {"note.txt": b"static"})
    assert many.get("/note.txt", "s11.example") == (200, "static")
    log = "/data/s11.example/.logs/access-%F.log"
    wait_for("its line", lambda: time.sleep(2) or "/note.txt" in many.read("data2", time.strftime(log, time.gmtime())))
    assert not any(has_traces(many, node, "s11.example") for node in of_role("php"))


def test_a_woken_site_has_its_quota_and_reaches_no_neighbour(many, ssh):
    many.send("data1", "s6.example", {"note.txt": b"private"})
    many.send("data1", "s4.example", {"try.php": b"""<?php @symlink('../s6.example/note.txt', 'near.txt'); @symlink('/srv/s6.example', 'far');
        $file = fopen('large', 'w'); $fits = @fwrite($file, str_repeat('x', 4 << 20)) == 4 << 20 && @fsync($file); fclose($file); unlink('large');
        echo json_encode([is_link('near.txt'), @file_get_contents('near.txt'), $fits]);"""})
    assert serves(many, 6) and many.get("/note.txt", "s6.example") == (200, "private")
    wait_for("the new page", lambda: many.get("/try.php", "s4.example")[0] == 200)
    assert many.page("/try.php", "s4.example") == [True, False, False]
    for path in ("/near.txt", "/far/note.txt"):
        wait_for(f"{path} is refused", lambda: many.get(path, "s4.example")[0] == 403, 30)


def test_an_owner_loads_and_dumps_his_database_and_reads_his_errors(many, ssh):
    done = ssh("s3.example", "database load", "CREATE TABLE boxes (id INT PRIMARY KEY, name TEXT);\nINSERT INTO boxes VALUES (1, 'twelve');\n")
    assert done.returncode == 0, done.stderr
    done = ssh("s3.example", "database dump")
    assert done.returncode == 0 and "'twelve'" in done.stdout and "wp_posts" not in done.stdout, done.stderr
    assert ssh("s3.example", "database load", "DELETE FROM wordpress_example.wp_posts;\n").returncode == 1
    assert ssh("s3.example", "php", "<?php file_put_contents('fault.php', '<?php no_such_function();');").returncode == 0
    wait_for("the error page", lambda: many.get("/fault.php", "s3.example")[0] == 500)
    wait_for("the error in the log", lambda: "no_such_function" in ssh("s3.example", "logs").stdout, 30)
    assert "no_such_function" not in ssh(BLOG, "logs").stdout


def test_a_new_site_restarts_nothing_of_another(many, ssh, tmp_path):
    def processes():
        return {(node, service["name"]): service["pid"] for node in NODES for service in many.status(node)["services"]
                if service["name"].endswith((f"@{BLOG}", "@b.example", "nginx", "lighttpd", "mariadb@db")) and "command@" not in service["name"]}

    before = processes()
    (tmp_path / "cluster.conf").write_text(many.applied)
    (tmp_path / "sites").mkdir()
    (tmp_path / "sites/new.conf").write_text(recipe.small_sites(SITES, SITES + 1))
    done = many.demo("apply", str(tmp_path))
    said = done.stdout + done.stderr
    assert "of memory" not in done.stdout and "reloaded certificates" in said and "restarted" not in said, said
    wait_for("the new site", lambda: serves(many, SITES))
    assert processes() == before


def test_apply_warns_of_more_workers_than_the_nodes_can_hold(many):
    """Without --yes it only shows its plan."""
    text = many.cluster_file().replace("idle-stop = 2m", "idle-stop = never", 60)
    with pytest.raises(CommandFailed, match="php1: .*1000 sites need at least"):
        many.feed("data1", ["apply", "-"], io.BytesIO(text.encode()))


def test_an_author_is_never_cached_and_his_post_purges_the_cache(author):
    cached(author, "/")
    result, page = visit(author, "/")
    assert result == "pass: cookie" and "Log Out" in page and "Log Out" not in cached(author, "/")
    assert visit(stranger(author), "/", Cookie="_ga=1; woocommerce_items_in_cart=1")[0] == "pass: cookie"
    assert visit(stranger(author), "/?utm_source=mail", Cookie="_ga=1")[0] == "hit"
    title = uuid.uuid4().hex
    author.post(title=title)
    # The author's response does not wait for the purge. Without a purge, the page stays for five minutes.
    wait_for("the post", lambda: title in visit(stranger(author), "/")[1], 60)


def test_a_protected_post_and_a_commenter_stay_private(author):
    protected = author.post(title="Protected", content="The hidden text", password="sesame")["link"]
    friend = stranger(author)
    friend.submit(protected, "post_password", {"post_password": "sesame"})
    assert "The hidden text" in friend.page(protected)
    assert "The hidden text" not in stranger(author).page(protected)
    public = author.post(title="Public")["link"]
    commenter = stranger(author)
    commenter.submit(public, "comment", {"comment": "Not approved yet", "author": "Guest", "email": "guest@example.org",
                                         "wp-comment-cookies-consent": "yes"})
    own, other = commenter.page(public), cached(author, public)
    for private in ("Not approved yet", "guest@example.org"):
        assert private in own and private not in other


def test_a_node_that_is_short_of_memory_keeps_serving(many, measured):
    """These sites all wake on php1, and their pages need more memory than it has."""
    greedy = [number for number in range(101, 199, 2) if home_of(number) == "php1"][:10]
    for number in greedy:
        many.send("data2", f"s{number}.example", {"greedy.php": b"<?php $x = str_repeat('x', 100 << 20); sleep(30);"})
    starts = [many.service(node, "gossip")["pid"] for node in of_role("php")]
    statuses = []
    with concurrent.futures.ThreadPoolExecutor(len(greedy)) as pool:
        pages = [pool.submit(many.get, "/greedy.php", f"s{number}.example", PATIENCE_S) for number in greedy]
        while not all(page.done() for page in pages):
            statuses.append(many.get("/", "b.example")[0])
            time.sleep(1)
    measured("greedy pages served, of 10", sum(page.result()[0] == 200 for page in pages))
    assert set(statuses) == {200}
    assert [many.service(node, "gossip")["pid"] for node in of_role("php")] == starts
    assert "too little memory" in many.do("php1", "log", "wake")
    wait_for("a further site", lambda: serves(many, next(number for number in range(100, 199, 2) if home_of(number) == "php1")))


def has_database(many, number):
    page = b"""<?php $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
        echo $db->query('SELECT DATABASE()')->fetch_column();"""
    many.send("data2" if number % 2 else "data1", f"s{number}.example", {"db.php": page})
    return many.get("/db.php", f"s{number}.example", PATIENCE_S) == (200, f"s{number}_example")


def test_three_hundred_resting_sites_get_databases(many, ssh, measured):
    begun = time.monotonic()
    many.apply(re.sub(r"\[site s[789]\d\d\.example\]\n", r"\g<0>database = yes\n", many.applied))
    wait_for("the accounts", lambda: any(many.service(node, "database-tend@db")["state"] == "ready" for node in of_role("data")) or time.sleep(3),
             3 * PATIENCE_S)
    measured("300 new databases, s", round(time.monotonic() - begun))
    assert has_database(many, 700) and has_database(many, 999)


@pytest.mark.parametrize("node", ["php1", "data1", "data2", "web1"])
def test_power_cut(many, author, node, measured):
    title, resting = uuid.uuid4().hex, 200 + 2 * list(NODES).index(node)
    cached(author, "/")
    if node == "web1":
        wait_for("a sample for the spare", lambda: cached(author, "/") and many.service("web2", "page-warm")["pid"])
    with Reader(stranger(author), "/", b"</html>") as reader:
        reader.reads_on()
        many.demo("kill", node)
        killed = time.monotonic()
        reader.reads_on()
        assert serves(many, resting) and serves(many, resting + 1)
        wait_for("the author's pages", lambda: author.ask("/")[0] == 200)
    measured(f"cached page without {node}: longest, s; failed", (round(reader.longest, 2), len(reader.bad)))
    assert all(node == "web1" and begun < killed for begun, _, _ in reader.bad), reader.bad
    author.post(title=title)
    many.demo("start", node)
    many.wait_home(PATIENCE_S)
    assert title in stranger(author).page("/")
    assert has_database(many, 600 + resting)
