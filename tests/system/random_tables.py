"""SQL for tables of all column types and character sets, with odd defaults and values. The same seed gives the same SQL.

It needs a server that is not strict: that stores what it can of each value.
"""

import random
import struct

SQL_MODE = "SET NAMES utf8mb4, sql_mode = 'ALLOW_INVALID_DATES,NO_AUTO_VALUE_ON_ZERO', time_zone = '+05:45';\n"
TEXTS = ["", " ", "a", "A", "a ", "NULL", "0", "2", "?", "it's", "\\", "\\0", "\0", "\t", "\r\n", "\x1a", "`\"", "*/;", "-- ", "é", "Иван", "Łódź",
         "שלום", "表ソ", "∵", "¥", "👍", "👎", "\ufffd", "\ud800"]
NAMES = ["c", "select", "a b", "x`y", "größe", "DEFAULT", "a,b", "it's", "(", "\\", "v", "w", "i", "%s", "a\tb"]
DATES = ["0000-00-00", "2026-02-30", "2026-00-00", "0001-01-01", "9999-12-31", "1970-01-01", "2026-03-29", "2038-01-19", "2100-02-28"]
TIMES = ["00:00:00", "02:30:00.000001", "05:45:01", "23:59:59.999999"]
SHAPES = ["POINT(0.1 1e300)", "LINESTRING(0 0, 1.0000000000000002 39)", "POLYGON((0 0, 1 0, 1 1, 0 0))", "GEOMETRYCOLLECTION EMPTY"]
# No load can repeat `day`: it depends on the time zone of the session that has written the row.
UNREPEATABLE = ("CREATE TABLE visits (at TIMESTAMP, day DATE AS (DATE(at)) STORED); SET time_zone = '+02:00';"
                "INSERT INTO visits (at) VALUES ('2026-01-01 01:00')")


def hexadecimal(data: bytes) -> str:
    return f"X'{data.hex()}'"


class Tables:
    def __init__(self, seed: int, charsets: list[str]) -> None:
        self.random = random.Random(seed)
        self.charsets = self.random.sample(charsets, len(charsets))

    def text(self) -> bytes:
        return "".join(self.random.choices(TEXTS, k=self.random.randint(1, 2))).encode("utf-8", "surrogatepass")

    def string(self, charset: str) -> str:
        """Text in that character set, UTF-8 as an old application stores it, or any bytes."""
        return self.random.choice([f"CONVERT(_utf8mb4 {hexadecimal(self.text())} USING {charset})", hexadecimal(self.text()),
                                   hexadecimal(self.random.randbytes(self.random.randint(1, 4)))])

    def storable(self, charset: str, end: bytes = b"") -> bytes:
        """For a definition, which the server refuses if a byte does not fit."""
        codec = {"utf8mb4": "utf-8", "utf16": "utf-16-be", "utf32": "utf-32-be", "sjis": "shift_jis", "gbk": "gbk"}.get(charset)
        text = self.text() + end
        return text.decode("utf-8", "ignore").encode(codec, "ignore") if codec else text

    def number(self, form: str) -> str:
        value = struct.unpack(form, self.random.randbytes(struct.calcsize(form)))[0]
        odd = self.random.choice([0.1, 16777215.0, 52.520008, 1.4e-45, 5e-324, 3.4028234e38, self.random.uniform(0, 1000)])
        return f"{value if self.random.random() < 0.5 and abs(value) < float('inf') else odd:.17e}"

    def members(self, kind: str, charset: str, count: int) -> tuple[str, list[str], list[str]]:
        """The server strips spaces from the end of a member, and may then not find the default."""
        default = hexadecimal(self.storable(charset, b"."))
        members = self.random.sample([default, *(hexadecimal(self.storable(charset)) for _ in range(count - 1))], count)
        numbers = [self.random.getrandbits(count) if kind == "SET" else self.random.randint(0, count) for _ in range(8)]
        return f"{kind}({', '.join(members)}) CHARSET {charset}", [str(number) for number in numbers], [default]

    def columns(self) -> list[tuple[str, list[str], list[str]]]:
        """The type, values and possible defaults of each."""
        pick, times = self.random.choice, range(8)
        moments = [f"'{pick(DATES)} {pick(TIMES)}'" for _ in times]
        integers = [str(pick([0, -1, 1 << 63, -1 << 63, (1 << 64) - 1, self.random.getrandbits(20)])) for _ in times]
        floats, doubles = ([self.number(form) for _ in times] for form in "fd")
        positive = [value.lstrip("-") for value in floats]
        found = [(f"{size}INT {pick(['', 'UNSIGNED', 'ZEROFILL'])}", integers, ["7"]) for size in ("TINY", "SMALL", "MEDIUM", "", "BIG")]
        found += [("FLOAT", floats, floats), ("FLOAT ZEROFILL", positive, positive), ("FLOAT(12, 4)", positive, ["1234567.875"]),
                  ("DOUBLE", doubles, doubles), ("DOUBLE(30, 10)", positive, ["0.1"]),
                  ("DECIMAL(65, 30)", [*integers, "-0." + "9" * 30], ["-1.5"]), (f"BIT({pick([1, 7, 64])})", integers, ["b'1'"]),
                  ("DATE", moments, ["'2026-02-30'"]), (f"DATETIME({pick([0, 6])})", moments, moments),
                  (f"TIMESTAMP({pick([0, 6])})", moments, ["'2026-03-29 02:30:00'", "0"]),
                  (f"TIME({pick([0, 6])})", ["'-838:59:59'", "'-00:00:00.5'", *moments], ["'-1:00'"]), ("YEAR", ["0", "'0'", "2155"], ["0", "2000"]),
                  ("UUID", [hexadecimal(b"\x11" * 16), "'e96258d5-0c63-11f2-ad76-02fc00000001'"], ["'00000000-0000-4000-8000-000000000001'"]),
                  ("INET4", ["'192.0.2.1'"], ["'0.0.0.0'"]), ("INET6", ["'::'", "'::ffff:192.0.2.1'"], ["'2001:db8::1'"]),
                  ("GEOMETRY", [f"ST_GeomFromText('{shape}', 4326)" for shape in SHAPES], []),
                  ("VECTOR(2)", [hexadecimal(struct.pack("<2f", 0.1, self.random.random())) for _ in times], []),
                  ("JSON", [f"JSON_ARRAY(_utf8mb4 {hexadecimal('👍'.encode())}, 1.10)", "'{ \"a\" :1e0 }'"], ["'[]'"])]
        for charset in self.charsets:
            kind = pick(["CHAR(20)", "VARCHAR(20)", "TINYTEXT", "TEXT", "MEDIUMTEXT COMPRESSED", "LONGTEXT"])
            found.append((f"{kind} CHARSET {charset}", [self.string(charset) for _ in times], []))
        for charset in ("utf8mb4", "utf16", "utf32", "sjis", "gbk", "cp1251", "cp1250", "greek", "hebrew", "latin1", "binary"):
            values, default = [self.string(charset) for _ in times], hexadecimal(self.storable(charset))
            found += [(f"{pick(['CHAR(20)', 'VARCHAR(20)', 'TEXT'])} CHARSET {charset}", values, [default]),
                      self.members("ENUM", charset, self.random.randint(1, 5)), self.members("SET", charset, pick([1, 3, 3, 64]))]
        return self.random.sample(found, len(found))

    def table(self, name: str, columns: list[tuple[str, list[str], list[str]]]) -> str:
        pick, chance = self.random.choice, self.random.random
        names = ["`{}`".format(f"{stem}{'' if stem in 'vwi' else name}".replace("`", "``")) for stem in self.random.sample(NAMES, len(columns))]
        lines = ["id INT AUTO_INCREMENT PRIMARY KEY"]
        for column, (kind, _, defaults) in zip(names, columns):
            default = f"DEFAULT {pick(defaults)} {pick(['', '', 'NOT NULL', 'INVISIBLE'])}" if defaults and chance() < 0.8 else "NULL"
            lines.append(f"{column} {kind} {default} COMMENT 'DEFAULT ''?'', `x`'")
        lines += [f"n INT DEFAULT 3, twice INT AS (2 * n) {pick(['VIRTUAL', 'STORED'])}"] * (chance() < 0.3)
        rows = [", ".join([str(row), *(pick(values) if chance() < 0.9 else "NULL" for _, values, _ in columns)]) for row in range(8)]
        return (f"CREATE TABLE {name} ({', '.join(lines)});\n"
                f"INSERT IGNORE INTO {name} (id, {', '.join(names)}) VALUES ({'), ('.join(rows)});\n")


def create(seed: int, charsets: list[str]) -> tuple[str, list[str]]:
    """Returns the SQL, and the names of its tables."""
    tables = Tables(seed, charsets)
    columns = tables.columns()
    parts = {f"t{start}": columns[start:start + 12] for start in range(0, len(columns), 12)}
    return SQL_MODE + "".join(tables.table(name, part) for name, part in parts.items()), list(parts)
