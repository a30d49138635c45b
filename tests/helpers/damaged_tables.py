"""Damages the files of a table."""

PAGE = 16384
ROWS = "(id INT PRIMARY KEY, word VARCHAR(500), KEY (word(9))) {} SELECT seq AS id, REPEAT(MD5(seq), 9) AS word FROM seq_1_to_300"


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def damage_rows(path):
    """One sector of each page with rows or keys."""
    for page in range(3, path.stat().st_size // PAGE):
        overwrite(path, page * PAGE + 512, b"\xa5" * 512)
