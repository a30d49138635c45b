"""The key php-version, as `supervisor check` sees it."""

import pathlib
import re
import subprocess

import pytest

from checked_config import ADDRESSES, NODES, keygen, run
from supervised import TOP
from unpacked import PHP_VERSIONS, needs_programs, package_list


def check(directory, top="", site=""):
    """`site`: the last lines of the file, in the section of b.example."""
    nodes = "".join(f"[node {name}]\nrole = {role}\naddress = 10.77.0.{number}/24\nkey = {keygen()['key']}\n{more}\n"
                    for name, role, number, more in NODES)
    (directory / "cluster.conf").write_text(f"{top}\ncluster = test\nvoters = data1 data2 web1\n{nodes}{ADDRESSES}{site}\n")
    return run("check", directory)


@pytest.mark.parametrize("top, site, old", [
    ("", "", ["2 sites use"]),
    ("", "php-version = 8.4", ["1 site uses"]),
    ("php-version = 8.4", "php-version = 8.2", ["1 site uses"]),
    ("php-version = 8.4", "", []),
    ('php-version = "8.4"  # quoted', "", []),
])
def test_sites_keep_the_old_version_until_a_key_says_otherwise(tmp_path, top, site, old):
    done = check(tmp_path, top, site)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"php-version: (.*) PHP 8\.2, which is past its upstream support \w+ 2026-12-31", done.stderr) == old


@pytest.mark.parametrize("value", ["8.3", "8", "8.4.1", "php8.4", "8,4", "../8.4"])
def test_an_unknown_version_is_refused_with_the_known_ones(tmp_path, value):
    done = check(tmp_path, f"php-version = {value}")
    assert done.returncode == 1
    assert f'cluster.conf:1: php-version: found "{value}", expected 8.2 or 8.4' in done.stderr


@pytest.mark.parametrize("name, has, lacks", [("zend.max_allowed_stack_size", "8.4", "8.2"), ("opcache.consistency_checks", "8.2", "8.4")])
def test_settings_are_checked_against_the_version_even_if_it_is_set_below_them(tmp_path, name, has, lacks):
    setting = f"php = imagick.progress_monitor=0 {name}=0"
    assert check(tmp_path, f"php-version = {lacks}", f"{setting}\nphp-version = {has}").returncode == 0
    done = check(tmp_path, f"php-version = {has}", f"{setting}\nphp-version = {lacks}")
    line = (tmp_path / "cluster.conf").read_text().splitlines().index(setting) + 1
    assert done.returncode == 1
    assert f'cluster.conf:{line}: php: found "{name}", expected a setting that PHP {lacks} has' in done.stderr


@needs_programs
@pytest.mark.parametrize("version", PHP_VERSIONS)
def test_the_file_of_a_version_names_all_its_settings(version):
    real = subprocess.run([f"/usr/bin/php-cgi{version}", "-q"], input="<?php echo implode(' ', array_keys(ini_get_all()));",
                          capture_output=True, text=True, check=True).stdout.split()
    assert "opcache.enable" in real
    assert " ".join(sorted(set(real) - set(package_list(pathlib.Path(TOP, "image/php", version))["settings"]))) == ""
