"""Our mail() beside PHP's own, for the same calls. What PHP's own hands to sendmail is read by Python's parser of messages."""

import email
import email.policy
import json
import os
import pathlib
import quopri
import subprocess

import pytest

from supervised import SANITIZED, TOP
from unpacked import PHP_VERSION, PHP_VERSIONS, needs_programs

pytestmark = [pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough"), needs_programs]

# Makes each call, and prints what the page sees of it, and the files that it has left.
RUNNER = r"""<?php
if (!function_exists('mail'))
    require $argv[1];
require '/usr/share/php/libphp-phpmailer/autoload.php';
function mailer($subject, $to, $bcc) {
    $m = new PHPMailer\PHPMailer\PHPMailer(true);
    [$m->CharSet, $m->Subject, $m->Body] = ['UTF-8', $subject, 'x'];
    $m->setFrom('w@a.example');
    $to && $m->addAddress($to, 'Müller, Jörg');
    $m->addBCC($bcc);
    return $m->send();
}
set_error_handler(function ($level, $text) use (&$said) { error_reporting() & $level && $said[] = $text; });
foreach (json_decode(stream_get_contents(STDIN)) as $call) {
    $said = $files = [];
    try {
        $result = eval("return $call;");
    } catch (Error $error) {
        $result = get_class($error) . ': ' . $error->getMessage();
    }
    foreach (glob(getenv('MAIL_QUEUE') . '/*') as $file) {
        $files[] = bin2hex(file_get_contents($file));
        unlink($file);
    }
    $all[$call] = ['result' => $result, 'said' => $said, 'files' => $files];
}
echo json_encode($all);
"""

HEADERS = r"""
['Reply-To' => "x@y.example\r\nBcc: victim@x.example"]
['Reply-To' => "x@y.example\nBcc: victim@x.example"]
['Reply-To' => "x@y.example\rBcc: victim@x.example"]
['X' => ['fine', "a\r\nBcc: victim@x.example"]]
["Bcc: victim@x.example\r\nX" => 'a']
['X' => "a\r\n\r\nanother body"]
['X' => "a\r\n"]
['X' => "a\0"]
['X' => "a\r\n Bcc: folded@x.example"]
['X' => "a\n\tb"]
['X' => ['one', 'two'], 'Y' => [], 'Z' => '']
['X Y' => 'a']
['' => 'a']
['Bcc: victim@x.example']
['TO' => 'b@x.example']
['subject' => 'b']
['CC' => ['b@x.example']]
['References' => ['a']]
['X' => 1]
['X' => null]
['X' => [1.5]]
['X' => ['k' => 'a']]
['Cc' => '"Last, First" <c@x.example>, d@x.example (D, (the) second)', 'bcc' => 'e@x.example']
"From: f@x.example\r\nCc: c@x.example,\r\n d@x.example\r\n\r\n"
"From: f@x.example\nBcc: c@x.example\n"
"X: a\r\n\r\nanother body"
"X: a\n\nanother body"
"\r\nX: a"
" X: a"
"X: a\0"
null
""".split("\n")[1:-1]

CALLS = [f"mail('a@x.example', 's', 'x', {headers})" for headers in HEADERS] + r"""
mail("a@x.example\0", 's', 'x')
mail('a@x.example', "s\0", 'x')
mail('a@x.example', 's', "x\0")
mail('a@x.example', 's', 'x', '', "\0")
mail('a@x.example', null, null, null, null)
mail('a@x.example', 12, 3.5, '', '-f me@x.example')
mail(message: 'x', subject: 's', to: 'a@x.example')
mail('a@x.example', "s\r\nBcc: victim@x.example", 'x')
mail('a@x.example', "s\n\nanother body\t\x7f \n", 'x')
mail('a@x.example', "folded\r\n\tsubject", "one\r\ntwo\n.\nÄ")
mail('Team: a@x.example, B <b@x.example>;, c@x.example', 's', 'x')
mail('undisclosed-recipients:;', 's', 'x', 'Bcc: b@x.example')
mail('', 's', 'x', 'Bcc: b@x.example')
mail('"<b@x.example>: \\" ;" <a@x.example>, "c"@x.example, a@x.example', 's', 'x')
mail(implode(",\r\n ", array_map(fn($i) => str_repeat('n', 400) . " <a$i@x.example>", [1, 2, 3])), 's', 'x')
mail(implode(',', array_map(fn($i) => str_repeat('n', 60) . "$i@x.example", range(1, 40))), 's', 'x')
mail('a@x.example', str_repeat('long subject ', 300), 'x')
mail('a@x.example', 's', str_repeat('x', 998))
mail('a@x.example', 's', str_repeat('x', 999))
mail('a@x.example', 's', "a=b \n" . str_repeat('ä ', 3000) . "\nend", "Content-Type: text/html; charset=utf-8\r\nContent-Transfer-Encoding: 8bit")
mail('a@x.example', 's', base64_encode(str_repeat('abc', 2000)), 'Content-Transfer-Encoding: base64')
mail('a@x.example', 's', 'y' . str_repeat("\r\n", 70000))
mail('a@x.example', 's', str_repeat("x\n", 32500) . str_repeat('y', 999))
mail('a@x.example', 's', str_repeat('ä ', 50000) . "\r\n")
mailer(str_repeat('Grüße ', 90), '', 'b@x.example')
mailer('s', 'a@x.example', 'b@x.example')
""".split("\n")[1:-1]

# What only sendmail would decide: the call, its result, and who gets it.
RECIPIENTS = {
    "mail('Jörg <a@müller.example>, b@faß.example', 's', 'x', 'From: c@müller.example')":
        (True, ["a@xn--mller-kva.example", "b@xn--fa-hia.example"]),
    "mail('a@x.example; b@x.example', 's', 'x')": (True, ["a@x.example", "b@x.example"]),
    r"""mail('a@x.example', 's', 'x', "X: a\rBcc: victim@x.example")""": (True, ["a@x.example"]),
    r"""mail('a@x.example', 's', 'x', "X: a\r\nno header\r\nBcc: victim@x.example")""": (True, ["a@x.example"]),
    "mail('jörg@x.example, a@x.example', 's', 'x')": (True, ["a@x.example"]),
    "mail('root', 's', 'x')": (False, []),
    "mail('', 's', 'x')": (False, []),
}
UNBREAKABLE = r"""mail('a@x.example', str_repeat('ä', 1500), "--b\n\n" . str_repeat('€', 1500) . "\n--b--",
    'Content-Type: multipart/mixed; boundary=b')"""


def run(directory, calls, *options, prefix=(), version=PHP_VERSION):
    queue = directory / "queue"
    queue.mkdir(exist_ok=True)
    done = subprocess.run([*prefix, f"/usr/bin/php{version}", "-derror_reporting=-1", "-dpcre.jit=0", *options,
                           directory / "runner.php", directory / "mail.php"],
                          input=json.dumps(calls), capture_output=True, text=True, check=False,
                          env={**os.environ, "MAIL_QUEUE": str(queue), "MAIL_FROM": "www@a.example",
                               "PHP_INI_SCAN_DIR": f"/etc/php/{version}/cgi/conf.d"})
    assert done.returncode == 0, done.stdout + done.stderr
    return {call: {**seen, "files": [bytes.fromhex(file) for file in seen["files"]]} for call, seen in json.loads(done.stdout).items()}


def write_programs(directory):
    (directory / "runner.php").write_text(RUNNER, "utf-8")
    (directory / "mail.php").write_text(pathlib.Path(TOP, "services/php/php-cgi/mail.php.in").read_text("utf-8").replace("%%", "%"), "utf-8")


@pytest.fixture(scope="module", name="results", params=PHP_VERSIONS)
def make_calls(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("mail")
    write_programs(directory)
    return (run(directory, CALLS, f'-dsendmail_path="cat >{directory}/queue/message #"', version=request.param),
            run(directory, [*CALLS, *RECIPIENTS, UNBREAKABLE], "-ddisable_functions=mail", version=request.param))


def parse(text):
    return email.message_from_bytes(text.replace(b"\r\n", b"\n"), policy=email.policy.default)


def recipients(seen):
    return sorted(file.partition(b"\n")[0].decode() for file in seen["files"])


def shown(message, name):
    """Where a header is folded makes no difference."""
    return ["".join(value.split()) for value in message.get_all(name, []) if value]


@pytest.mark.parametrize("call", CALLS)
def test_a_call_does_what_it_does_with_phps_own(results, call):
    """A line break in a header array once added recipients, where PHP's own throws."""
    own, ours = (side[call] for side in results)
    assert (ours["result"], ours["said"]) == (own["result"], own["said"])
    if not own["files"]:
        assert ours["files"] == []
        return
    expected = parse(own["files"][0])
    assert recipients(ours) == sorted({address.addr_spec for name in ("to", "cc", "bcc") for header in expected.get_all(name, [])
                                       for address in header.addresses})
    text, = {file.partition(b"\n")[2] for file in ours["files"]}
    got = parse(text)
    assert "runner.php" in got["x-queue-script"]
    assert got["x-queue-sender"] == ("me@x.example" if "'-f " in call else "w@a.example" if "mailer(" in call else None)
    assert max(map(len, text.split(b"\n"))) <= 998 and b"\r" not in text
    assert got.get_payload(decode=True) == expected.get_payload(decode=True)
    added = {"from", "date", "message-id", "mime-version"}
    assert "bcc" not in got and all(len(got.get_all(name)) == 1 for name in added)
    names = {name.lower() for name in expected} | ({name.lower() for name in got} - added)
    for name in names - {"bcc", "date", "message-id", "content-transfer-encoding", "x-queue-script", "x-queue-sender"}:
        assert shown(got, name) == shown(expected, name)


@pytest.mark.parametrize("call", RECIPIENTS)
def test_who_gets_a_message(results, call):
    seen = results[1][call]
    assert (seen["result"], recipients(seen)) == RECIPIENTS[call]
    assert bool(seen["said"]) == ("jörg@" in call or "root" in call)
    assert not any("müller".encode() in file or "from" not in parse(file.partition(b"\n")[2]) for file in seen["files"])


def test_a_line_without_a_blank_is_broken_between_two_characters(results):
    text = results[1][UNBREAKABLE]["files"][0].partition(b"\n")[2]
    assert max(map(len, text.split(b"\n"))) <= 998
    assert (text.decode().count("ä"), text.decode().count("€")) == (1500, 1500)
    assert shown(parse(text), "subject") == ["ä" * 1500] and len(parse(text).get_payload()) == 1


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to mount")
def test_a_message_that_does_not_fit_is_sent_to_nobody(tmp_path):
    """As at a site's quota: the first recipient's file fits, the second does not."""
    write_programs(tmp_path)
    call = "mail('a@x.example, b@x.example', 's', str_repeat(\"text\\n\", 8000))"
    small = ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs -o size=64k tmpfs "$MAIL_QUEUE"; exec "$@"', "sh"]
    seen = run(tmp_path, [call], "-ddisable_functions=mail", prefix=small)[call]
    assert (seen["result"], seen["files"]) == (False, []) and "quota" in seen["said"][0]


MIB = 1 << 20
LINES = "x" * 62 + "\r\n"
# The piece that is repeated, the size, the headers, and whether it fits.
LARGE = [("x" * 63 + "\n", 64 * MIB, "", True), (LINES, 64 * MIB, "", True), ("x" * 63 + " ", 60 * MIB, "", True),
         ("x" * 63 + " ", 60 * MIB, "Content-Type: multipart/mixed; boundary=b", True),
         ("x" * 63 + "\n", 64 * MIB + 64, "", False), ("ä" * 32, 24 * MIB, "", False), (LINES, 64, "X: y\n" * 60000 + "X: y", False)]


@pytest.mark.parametrize("way", ["mail", "sendmail", "sendmail -bs"])
@pytest.mark.parametrize("piece, size, headers, fits", LARGE, ids=["lf", "crlf", "encoded", "broken", "large", "large encoded", "headers"])
def test_a_message_of_64_mib_fits_into_the_default_memory(tmp_path, way, piece, size, headers, fits):
    """34 MB ended the page."""
    write_programs(tmp_path)
    body, queue = piece.encode() * (size // 64), tmp_path / "queue"
    (tmp_path / "body").write_bytes(body)
    (tmp_path / "headers").write_text(headers)
    (tmp_path / "page.php").write_text("<?php require 'mail.php'; exit((int)!mail('a@x.example', 's', file_get_contents('body'), "
                                       "file_get_contents('headers')));")
    message = f"To: a@x.example\n{headers}".rstrip().encode() + b"\n\n" + body + b"\n"
    sendmail = f"{TOP}/image/root/php/usr/sbin/sendmail"
    words, given = {"mail": (["page.php"], b""), "sendmail": ([sendmail, "-t"], message),
                    "sendmail -bs": ([sendmail, "-bs"], b"RCPT TO:<a@x.example>\r\nDATA\r\n" + message + b".\r\nQUIT\r\n")}[way]
    done = subprocess.run([f"/usr/bin/php{PHP_VERSION}", "-n", "-dmemory_limit=128M", "-dpcre.jit=0", "-ddisable_functions=mail", *words],
                          input=given, cwd=tmp_path, capture_output=True, check=False,
                          env={"MAIL_QUEUE": str(queue), "MAIL_FROM": "www@a.example", "MAIL_FUNCTION": "mail.php"})
    said, files = (done.stdout + done.stderr).decode(), [path.read_bytes() for path in queue.glob("*")]
    for path in (tmp_path / "body", *queue.glob("*")):
        path.unlink()
    assert (b"250 queued" in done.stdout if "-bs" in way else done.returncode == 0) == fits and len(files) == fits, said
    assert ("larger than 64 MiB" in said or "longer than 256 KiB" in said) != fits and "memory" not in said
    if fits:
        head, _, got = files[0].partition(b"\n\n")
        got = quopri.decodestring(got) if b"quoted-printable" in head else got.replace(b"\n", b"") + b"\n" if headers else got
        is_whole = got == body.replace(b"\r", b"") + b"\n"  # pytest would take minutes to show a difference
        assert is_whole and max(map(len, files[0].split(b"\n"))) <= 998
