#!/usr/bin/env python3
"""Synthetic X-ray images for three hospitals, and a public set: make_pictures.py [FOLDER]

Each image shows a chest in 16 x 16 pixels. Half have a bright spot in a lung, which is the label.
Some patients have several images. This needs only the standard library.
"""

import os
import random
import struct
import sys

SIDE = 16


def npy_write(path: str, descr: str, shape: tuple[int, ...], data: bytes) -> None:
    header = repr({"descr": descr, "fortran_order": False, "shape": shape})
    header += " " * (63 - (10 + len(header)) % 64) + "\n"
    with open(path, "wb") as file:
        file.write(b"\x93NUMPY\x01\x00" + struct.pack("<H", len(header)) + header.encode() + data)


def picture(ill: bool, brightness: int) -> bytes:
    lungs = [(row, col) for row in range(3, 13) for col in (*range(2, 7), *range(9, 14))]
    image = [[brightness + random.randrange(50) for _ in range(SIDE)] for _ in range(SIDE)]
    for row, col in lungs:
        image[row][col] = random.randrange(70)
    if ill:
        row, col = random.choice([(r, c) for r, c in lungs if r < 12 and c not in (6, 13)])
        for r, c in ((row, col), (row + 1, col), (row, col + 1), (row + 1, col + 1)):
            image[r][c] = 200 + random.randrange(50)
    return bytes(value for line in image for value in line)


def folder_write(folder: str, patients: int, brightness: int, share: float = 0.5) -> None:
    """Writes one site's images, labels and patient ids. The fraction `share` of patients is ill."""
    os.makedirs(folder, exist_ok=True)
    x, y, people = b"", b"", []
    for patient in range(patients):
        ill = random.random() < share
        for _ in range(random.choice((1, 1, 1, 2, 4))):
            x += picture(ill, brightness)
            y += bytes([ill])
            people.append(f"patient {patient}\n")
    npy_write(os.path.join(folder, "x.npy"), "|u1", (len(y), 1, SIDE, SIDE), x)
    npy_write(os.path.join(folder, "y.npy"), "|u1", (len(y),), y)
    with open(os.path.join(folder, "people.txt"), "w", encoding="utf-8") as file:
        file.writelines(people)


def main(folder: str) -> None:
    random.seed(1)
    for number, patients in enumerate((2000, 1500, 900)):
        folder_write(os.path.join(folder, f"hospital{number + 1}"), patients, 90 + 40 * number)
    folder_write(os.path.join(folder, "public"), 400, 130)


if __name__ == "__main__":
    main(sys.argv[1] if len(sys.argv) > 1 else os.path.dirname(os.path.abspath(__file__)))
