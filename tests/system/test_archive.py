"""The image builder's own package lists, and the verb `updates`, with a mirror in a directory."""

import hashlib
import json
import os
import pathlib
import subprocess
import sys
import tempfile

import pytest

from supervised import TOP

sys.path.insert(0, os.path.join(TOP, "image"))
import updates  # noqa: E402
from baking import BakeError, archive, sbom  # noqa: E402

SUITES = {
    "debian/dists/trixie": {"same": "1-1", "fixed": "1:2.9-1", "newer": "3-2", "linux-image-amd64": "6.12.1-1"},
    "debian/dists/trixie-updates": {},
    "debian-security/dists/trixie-security": {"fixed": "1:2.10-1+deb13u1", "newer": "3-1", "linux-image-amd64": "6.12.2-1"},
}


@pytest.fixture(scope="module")
def gpg():
    with tempfile.TemporaryDirectory() as home:
        def call(*words, text=""):
            return subprocess.run(["gpg", "--homedir", home, "--batch", *words], input=text.encode(), capture_output=True, check=True).stdout
        call("--passphrase", "", "--quick-generate-key", "mirror", "ed25519", "sign")
        yield call
        subprocess.run(["gpgconf", "--homedir", home, "--kill", "all"], check=True)


@pytest.fixture
def mirror(tmp_path, gpg, monkeypatch):
    """The host runs another release, has no package lists, trusts the mirror's key, and would accept no signature too."""
    for suite, packages in SUITES.items():
        listing = "".join(f"Package: {name}\nVersion: {version}\nArchitecture: amd64\nFilename: x.deb\n\n" for name, version in packages.items())
        (tmp_path / suite / "main/binary-amd64").mkdir(parents=True)
        (tmp_path / suite / "main/binary-amd64/Packages").write_text(listing)
        release = (f"Codename: {os.path.basename(suite)}\nDate: Sat, 09 Aug 2025 00:00:00 UTC\nComponents: main\nSHA256:\n"
                   f" {hashlib.sha256(listing.encode()).hexdigest()} {len(listing)} main/binary-amd64/Packages\n")
        (tmp_path / suite / "InRelease").write_bytes(gpg("--clearsign", text=release))
    (tmp_path / "trusted.gpg").write_bytes(gpg("--export"))
    (tmp_path / "sources.list").write_text(f"deb [trusted=yes] file:{tmp_path}/debian bookworm main\n")
    (tmp_path / "host.conf").write_text(f'Dir::Etc "{tmp_path}"; Dir::Cache "{tmp_path}"; Acquire::AllowInsecureRepositories true;\n'
                                        f'APT::Update::Pre-Invoke {{ "touch {tmp_path}/hook"; }};\n')
    monkeypatch.setenv("APT_CONFIG", str(tmp_path / "host.conf"))
    monkeypatch.setenv("CACHE", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)
    return tmp_path


def updates_of(monkeypatch, packages):
    pathlib.Path(sbom.NAME).write_bytes(sbom.text("web", [sbom.Package(name, version, 13, "amd64", "0" * 64) for name, version in packages.items()]))
    monkeypatch.setattr(sys, "argv", ["updates", "--json", "."])
    return updates.main()


def test_lists_that_debian_has_not_signed_are_refused(mirror, monkeypatch, capsys):
    assert updates_of(monkeypatch, {"same": "1-1"}) == 1
    assert "is not signed" in capsys.readouterr().err
    assert not (mirror / "hook").exists()


def test_security_updates_are_told_from_others(mirror, monkeypatch, capsys):
    monkeypatch.setattr(archive, "KEYRING", str(mirror / "trusted.gpg"))
    harmless = {"same": "1-1", "newer": "3-1", "gone": "1"}
    assert updates_of(monkeypatch, {**harmless, "fixed": "1:2.9-1", "linux-image-6.12.1+deb13-amd64": "6.12.1-1"}) == 3
    assert [(row["package"], row["available"], row["kind"]) for row in json.loads(capsys.readouterr().out)] == [
        ("fixed", "1:2.10-1+deb13u1", "security"), ("gone", "-", "removed"), ("linux-image-6.12.1+deb13-amd64", "6.12.2-1", "security"),
        ("newer", "3-2", "other")]
    assert updates_of(monkeypatch, harmless) == 0
    (mirror / "debian-security").rename(mirror / "away")
    assert updates_of(monkeypatch, harmless) == 1, "old lists must not pass for good news"


@pytest.mark.parametrize("text", ["", "[]", '{"components": []}', '{"components": [{"purl": "pkg:npm/x@1"}]}', '{"components": [{"purl": 1}]}'])
def test_a_damaged_package_list_is_an_error(tmp_path, text):
    (tmp_path / "list").write_text(text)
    with pytest.raises(BakeError, match="list: .*expected"):
        sbom.read(str(tmp_path / "list"))
