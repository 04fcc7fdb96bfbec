"""Reads the screen that `Xvfb -fbdir` keeps in a file.

screen.py FILE find RRGGBB   prints where that colour is, or fails if the screen lacks it
screen.py FILE save PNG      writes a screenshot
"""

import struct
import sys
import zlib
from pathlib import Path


def rows_read(path):
    data = Path(path).read_bytes()
    header = struct.unpack(">25I", data[:100])
    width, height, bits, row_bytes, colors = (header[i] for i in (4, 5, 11, 12, 19))
    assert bits == 32
    start = header[0] + 12 * colors
    for y in range(height):
        pixels = data[start + y * row_bytes :][: 4 * width]
        row = bytearray(3 * width)
        row[0::3], row[1::3], row[2::3] = pixels[2::4], pixels[1::4], pixels[0::4]
        yield bytes(row)


def chunk(kind, body):
    return (
        struct.pack(">I", len(body))
        + kind
        + body
        + struct.pack(">I", zlib.crc32(kind + body))
    )


def main(path, verb, argument):
    rows = list(rows_read(path))
    if verb == "save":
        shape = struct.pack(">IIBBBBB", len(rows[0]) // 3, len(rows), 8, 2, 0, 0, 0)
        pixels = zlib.compress(b"".join(b"\0" + row for row in rows))
        chunks = chunk(b"IHDR", shape) + chunk(b"IDAT", pixels) + chunk(b"IEND", b"")
        Path(argument).write_bytes(b"\x89PNG\r\n\x1a\n" + chunks)
        return 0
    color = bytes.fromhex(argument)
    places = [(row.index(color) // 3, y) for y, row in enumerate(rows) if color in row]
    if not places:
        return 1
    print(*places[len(places) // 2])
    return 0


sys.exit(main(*sys.argv[1:]))
