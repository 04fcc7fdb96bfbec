#!/usr/bin/env python3
"""Synthetic sensor readings for three factories, and a public set: make_readings.py [FOLDER]

Each row of factory1.csv to factory3.csv has a time, a machine, its sensor values, and whether it
failed within a day. A worn bearing runs warm and vibrates more than its speed explains.
This needs only the standard library.
"""

import os
import random
import struct
import sys

COLUMNS = {"temperature": (0, 120), "vibration": (0, 10), "rpm": (0, 4000), "pressure": (0, 16)}


def reading(rpm: float, worn: bool) -> list[float]:
    """Returns one set of sensor values, in the order of COLUMNS."""
    heat = 25 + rpm / 100 + random.gauss(0, 4) + (18 if worn else 0)
    shaking = rpm / 800 + random.gauss(0, 0.4) + (2.5 if worn else 0)
    return [heat, shaking, rpm, random.gauss(8, 1)]


def factory_write(path: str, machines: int, rpm: float, share: float = 0.3) -> None:
    """Writes a factory's CSV file, where the fraction `share` of readings shows a worn bearing."""
    with open(path, "w", encoding="utf-8") as file:
        file.write("time,machine," + ",".join(COLUMNS) + ",fails\n")
        for machine in range(machines):
            speed = random.gauss(rpm, 200)
            for hour in range(random.randrange(1, 9)):
                worn = random.random() < share
                values = ",".join(f"{value:.2f}" for value in reading(speed, worn))
                file.write(f"2026-12-01T{hour:02}:00,press {machine},{values},{int(worn)}\n")


def npy_write(path: str, descr: str, shape: tuple[int, ...], data: bytes) -> None:
    header = repr({"descr": descr, "fortran_order": False, "shape": shape})
    header += " " * (63 - (10 + len(header)) % 64) + "\n"
    with open(path, "wb") as file:
        file.write(b"\x93NUMPY\x01\x00" + struct.pack("<H", len(header)) + header.encode() + data)


def scaled(values: list[float]) -> bytes:
    """Scales each value from its column's range to [-1, 1], as the policy's "columns" specify."""
    ranges = zip(values, COLUMNS.values())
    return struct.pack("<4f", *(min(max(2 * (value - low) / (high - low) - 1, -1), 1)
                                for value, (low, high) in ranges))


def public_write(folder: str, count: int) -> None:
    os.makedirs(folder, exist_ok=True)
    x, y = b"", b""
    for _ in range(count):
        worn = random.random() < 0.3
        x += scaled(reading(random.gauss(1800, 600), worn))
        y += bytes([worn])
    npy_write(os.path.join(folder, "x.npy"), "<f4", (count, len(COLUMNS)), x)
    npy_write(os.path.join(folder, "y.npy"), "|u1", (count,), y)


def main(folder: str) -> None:
    random.seed(1)
    os.makedirs(folder, exist_ok=True)
    for number, (machines, rpm) in enumerate(((1500, 1000), (1200, 1800), (800, 2600))):
        factory_write(os.path.join(folder, f"factory{number + 1}.csv"), machines, rpm)
    public_write(os.path.join(folder, "public"), 1000)


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else os.path.dirname(os.path.abspath(__file__)))
