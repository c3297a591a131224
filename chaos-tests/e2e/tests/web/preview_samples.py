"""Writes the sample files of previews.rs into a directory. Every readable picture is red."""

import io
import struct
import sys
import zipfile
import zlib
from pathlib import Path

WIDTH, HEIGHT = 64, 32
RED, BLUE = b"\xff\0\0", b"\0\0\xff"


def swapped_profile() -> bytes:
    """An ICC profile with the primaries of sRGB, but with red and blue exchanged."""

    def xyz(*values: float) -> bytes:
        return b"XYZ \0\0\0\0" + struct.pack(">3i", *(round(value * 65536) for value in values))

    white = xyz(0.9642, 1, 0.8249)
    gamma = b"curv\0\0\0\0" + struct.pack(">IHH", 1, 563, 0)
    tags = {
        b"wtpt": white,
        b"bXYZ": xyz(0.4361, 0.2225, 0.0139),
        b"gXYZ": xyz(0.3851, 0.7169, 0.0971),
        b"rXYZ": xyz(0.1431, 0.0606, 0.7139),
        b"rTRC": gamma,
        b"gTRC": gamma,
        b"bTRC": gamma,
    }
    table, offset = struct.pack(">I", len(tags)), 132 + 12 * len(tags)
    for name, data in tags.items():
        table += name + struct.pack(">II", offset, len(data))
        offset += len(data)
    head = struct.pack(">I4xI12s6H4s", offset, 0x02100000, b"mntrRGB XYZ ", 2020, 1, 1, 0, 0, 0, b"acsp")
    return (head.ljust(68, b"\0") + white[8:]).ljust(128, b"\0") + table + b"".join(tags.values())


def png(pixel: bytes, *extra: bytes) -> bytes:
    rows = zlib.compress((b"\0" + pixel * WIDTH) * HEIGHT)
    chunks = [b"IHDR" + struct.pack(">IIBBBBB", WIDTH, HEIGHT, 8, 2, 0, 0, 0), *extra, b"IDAT" + rows, b"IEND"]
    framed = (struct.pack(">I", len(data) - 4) + data + struct.pack(">I", zlib.crc32(data)) for data in chunks)
    return b"\x89PNG\r\n\x1a\n" + b"".join(framed)


def tiff() -> bytes:
    pixels = RED * WIDTH * HEIGHT
    tags = [(256, 1, WIDTH), (257, 1, HEIGHT), (258, 3, 8), (259, 1, 1), (262, 1, 2), (273, 1, 14)]
    tags += [(277, 1, 3), (278, 1, HEIGHT), (279, 1, len(pixels))]
    directory = b"".join(struct.pack("<HHII", tag, 3, count, value) for tag, count, value in tags)
    head = b"II*\0" + struct.pack("<I3H", 14 + len(pixels), 8, 8, 8)
    return head + pixels + struct.pack("<H", len(tags)) + directory + bytes(4)


def indexed_big_tiff() -> bytes:
    """A BigTIFF of four bits a pixel. Every pixel has the fourth color of its palette, which is red."""
    pixels = b"\x33" * (WIDTH * HEIGHT // 2)
    palette = struct.pack("<48H", *(0xFFFF * (at == 3) for at in range(48)))
    tags = [(256, 1, WIDTH), (257, 1, HEIGHT), (258, 1, 4), (259, 1, 1), (262, 1, 3), (273, 1, 16 + len(palette))]
    tags += [(278, 1, HEIGHT), (279, 1, len(pixels)), (320, 48, 16)]
    directory = b"".join(struct.pack("<HHQQ", tag, 3, count, value) for tag, count, value in tags)
    head = b"II+\0" + struct.pack("<HHQ", 8, 0, 16 + len(palette) + len(pixels))
    return head + palette + pixels + struct.pack("<Q", len(tags)) + directory + bytes(8)


def fax() -> bytes:
    """Three pages: red, Group 3 with a black right half and tall pixels but upside down, and one whose data is missing."""
    bits = ("000000000001" + "00011011" + "000001101010") * HEIGHT
    lines = bytes(int(bits[at : at + 8][::-1], 2) for at in range(0, len(bits), 8))
    first = tiff()[:-4]
    start = len(first) + 4
    file = first + struct.pack("<I", start + len(lines) + 16) + lines + struct.pack("<4I", 200, 1, 100, 1)
    for offset in start, 1 << 20:
        tags = [(256, 4, WIDTH), (257, 4, HEIGHT), (259, 3, 3), (262, 3, 0), (266, 3, 2), (273, 4, offset)]
        tags += [(274, 3, 3), (279, 4, len(lines)), (282, 5, start + len(lines)), (283, 5, start + len(lines) + 8)]
        file += struct.pack("<H", len(tags)) + b"".join(struct.pack("<HHII", tag, kind, 1, n) for tag, kind, n in tags)
        file += struct.pack("<I", len(file) + 4 if offset == start else 0)
    return file


def long_scan() -> bytes:
    """501 black pages with a wide white bar at the top left. They take TIFF's eight orientations in turn."""
    rows = [b"\xff" * 8 + bytes(8)] * 4 + [bytes(16)] * 12
    file = b"II*\0" + struct.pack("<I", 8 + 256) + b"".join(rows)
    for page in range(501):
        tags = [(256, 16), (257, 16), (258, 8), (259, 1), (262, 1), (273, 8), (274, page % 8 + 1), (279, 256)]
        file += struct.pack("<H", len(tags)) + b"".join(struct.pack("<HHII", tag, 3, 1, n) for tag, n in tags)
        file += struct.pack("<I", len(file) + 4 if page < 500 else 0)
    return file


def workbook() -> bytes:
    """A sheet with each kind of value, and a hidden one with cells beyond the limits."""
    sheets = [
        '<row r="2"><c r="B2" t="inlineStr"><is><t>Größe</t></is></c><c r="C2"><v>0.30000000000000004</v></c>'
        '<c r="D2" s="1"><v>45366</v></c><c r="E2"><f>SUM(C2)</f></c><c r="F2" t="b"><v>1</v></c>'
        '<c r="G2" s="2"><v>1067</v></c></row>',
        '<row r="1"><c r="A1"><v>1</v></c></row><row r="1048576"><c r="XFD1048576"><v>2</v></c></row>',
    ]
    kind = "http://schemas.openxmlformats.org/officeDocument/2006/relationships"
    links = "".join(f'<Relationship Id="r{n}" Type="{kind}/worksheet" Target="worksheets/{n}.xml"/>' for n in (0, 1))
    parts = {
        "_rels/.rels": f'<Relationships><Relationship Type="{kind}/officeDocument" Target="xl/workbook.xml"/>'
        "</Relationships>",
        "xl/workbook.xml": f'<workbook xmlns:r="{kind}"><sheets><sheet name="Orders" r:id="r0"/>'
        '<sheet name="Old" state="hidden" r:id="r1"/></sheets></workbook>',
        "xl/_rels/workbook.xml.rels": f"<Relationships>{links}</Relationships>",
        "xl/styles.xml": '<styleSheet><numFmts><numFmt numFmtId="164" formatCode="00000"/></numFmts>'
        '<cellXfs><xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/></cellXfs></styleSheet>',
    }
    for number, rows in enumerate(sheets):
        parts[f"xl/worksheets/{number}.xml"] = f"<worksheet><sheetData>{rows}</sheetData></worksheet>"
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, text in parts.items():
            archive.writestr(name, text)
    return file.getvalue()


def pdf(trailer: str = "") -> bytes:
    page = f"1 0 0 rg 0 0 {WIDTH} {HEIGHT} re f"
    objects = [
        "<</Type/Catalog/Pages 2 0 R>>",
        "<</Type/Pages/Kids[3 0 R]/Count 1>>",
        f"<</Type/Page/Parent 2 0 R/MediaBox[0 0 {WIDTH} {HEIGHT}]/Contents 4 0 R>>",
        f"<</Length {len(page)}>>\nstream\n{page}\nendstream",
        f"<</Filter/Standard/V 1/R 2/P -4/O<{'11' * 32}>/U<{'22' * 32}>>>",
    ]
    text, table = "%PDF-1.4\n", "xref\n0 6\n0000000000 65535 f \n"
    for number, content in enumerate(objects, 1):
        table += f"{len(text):010} 00000 n \n"
        text += f"{number} 0 obj\n{content}\nendobj\n"
    return f"{text}{table}trailer\n<</Size 6/Root 1 0 R{trailer}>>\nstartxref\n{len(text)}\n%%EOF\n".encode()


def bomb() -> bytes:
    """A ZIP archive of 4 MB with one entry of 4000 MiB."""
    name, deflate = b"word/document.xml", zlib.compressobj(wbits=-15)
    data = (deflate.compress(b" " * 2**20) + deflate.flush(zlib.Z_FULL_FLUSH)) * 4000 + deflate.flush()
    entry = struct.pack("<5H3I2H", 20, 0, 8, 0, 33, 0, len(data), 4000 * 2**20, len(name), 0)
    local, central = b"PK\3\4" + entry + name + data, b"PK\1\2\x14\0" + entry + bytes(14) + name
    return local + central + b"PK\5\6" + struct.pack("<4H2IH", 0, 0, 1, 1, len(central), len(local), 0)


SVG = f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}"><path d="M0 0H99V99H0" fill="red"/></svg>'
SAMPLES = {
    "plain.png": png(RED),
    "profile.png": png(BLUE, b"iCCPswapped\0\0" + zlib.compress(swapped_profile())),
    "scan.tiff": tiff(),
    "indexed.tif": indexed_big_tiff(),
    "fax.tif": fax(),
    "long.tif": long_scan(),
    "orders.xlsx": workbook(),
    "drawing.svg": SVG.encode(),
    "page.pdf": pdf(),
    "protected.pdf": pdf("/Encrypt 5 0 R/ID[<00><00>]"),
    "damaged.png": png(RED)[:45],
    "bomb.docx": bomb(),
}

for file_name, sample in SAMPLES.items():
    (Path(sys.argv[1]) / file_name).write_bytes(sample)
