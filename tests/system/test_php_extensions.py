"""`php-extensions`. A shop needed an image of its own, in which every site paid for ImageMagick."""

from front import Front, sites
from unpacked import PHP_VERSIONS
from web_site import pytestmark  # noqa: F401

LOADED = "<?php echo implode(' ', array_filter(['gmp', 'imagick', 'soap'], 'extension_loaded'));"
WIDTH = "<?php try { echo (new Imagick($_GET['of']))->getImageWidth(); } catch (Exception $error) { echo 'refused'; }"


def test_an_optional_extension_is_one_sites_and_stays_in_its_sandbox():
    with Front(sites(a="php-extensions = soap, imagick soap", b="", c=f"php-extensions = gmp imagick\nphp-version = {PHP_VERSIONS[0]}")) as node:
        for site, expected in {"a.example": b"imagick soap", "b.example": b"", "c.example": b"gmp imagick"}.items():
            for name, text in {"loaded.php": LOADED, "width.php": WIDTH, "dots.pbm": "P1 2 1 0 1\n"}.items():
                node.file(site, name, text)
            assert node.ask("/loaded.php", site).body == expected
        for site in ("a.example", "c.example"):
            assert [node.ask(f"/width.php?of=/srv/{owner}/dots.pbm", site).body for owner in (site, "b.example")] == [b"2", b"refused"]
        node.write_cluster(sites(a="php-extensions = ../x"))
        assert "supervisor help php-extensions" in node.supervised.ctl("reload").stderr
