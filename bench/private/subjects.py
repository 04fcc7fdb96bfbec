"""Synthetic datasets for ten federated sites: machine readings, X-ray pictures, or clinical notes.

The distribution of the data differs from site to site.
"""

import json
import pathlib
import struct
import subprocess
import sys
from typing import ClassVar

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(ROOT / "examples" / "sensors"), str(ROOT / "examples" / "private")]

import make_notes
import make_pictures
import make_readings

SHARES = (0.05, 0.3, 0.6)
Start = dict[str, dict[str, object]]  # the job file's fields that name the initial weights


def rows_read(path: pathlib.Path) -> bytes:
    data = path.read_bytes()
    return data[10 + int(struct.unpack("<H", data[8:10])[0]):]


def train(gradmill: pathlib.Path, out: pathlib.Path, job: dict[str, object]) -> None:
    path = out.with_suffix(".json")
    path.write_text(json.dumps({"version": 1, "name": out.name, **job}))
    done = subprocess.run([gradmill, "train", path, "--out", out], check=False, capture_output=True, text=True)
    if done.returncode != 0:
        sys.exit(done.stderr)


class Rows:
    example = ROOT / "examples" / "sensors"
    descr = "<f4"
    row: tuple[int, ...] = (4,)
    rounds, local = 12, {"local_steps": 4, "lr": 0.5}
    people = 20
    train: ClassVar[dict[str, object]] = {}
    public: ClassVar[dict[str, str]] = {"x": "public/x.npy", "y": "public/y.npy"}

    def __init__(self, folder: pathlib.Path, gradmill: pathlib.Path) -> None:
        self.folder, self.gradmill = folder, gradmill
        self.start: Start = {"model": {"config": str(self.example / "config.json")}}
        self.policy = json.loads((self.example / "policy.json").read_text())

    def together_train(self) -> Start:
        """Trains a baseline on the pooled data of all sites, and returns job fields for its
        weights.
        """
        x, y = self.together()
        make_readings.npy_write(str(self.folder / "x.npy"), self.descr, (len(y), *self.row), x)
        make_readings.npy_write(str(self.folder / "y.npy"), "|u1", (len(y),), y)
        train(self.gradmill, self.folder / "together",
              {**self.start, "data": {"kind": "arrays", "x": "x.npy", "y": "y.npy"},
               "train": {"steps": 2000, "batch": 200, "optimizer": {"name": "adamw", "lr": 0.01}}})
        return {"model": {**self.start["model"], "weights": "together/model.safetensors"}}

    def together(self) -> tuple[bytes, bytes]:
        raise NotImplementedError


class Readings(Rows):
    """Sensor readings. Machine speeds differ by site, and 5 to 60 % show a worn bearing."""

    def site_write(self, site: int) -> pathlib.Path:
        path = self.folder / f"{site}.csv"
        make_readings.factory_write(str(path), 200 * site, 600 + 200 * site, SHARES[(site - 1) % 3])
        return path

    def public_write(self) -> None:
        make_readings.public_write(str(self.folder / "public"), 1000)

    def together(self) -> tuple[bytes, bytes]:
        x, y = b"", b""
        for path in sorted(self.folder.glob("*.csv")):
            for line in path.read_text().splitlines()[1:]:
                _, _, *values, fails = line.split(",")
                x += make_readings.scaled([float(value) for value in values])
                y += bytes([int(fails)])
        return x, y


class Pictures(Rows):
    """Lung X-rays. The brightness differs by site, and 5 to 60 % of the patients have a spot."""

    example = ROOT / "examples" / "private"
    descr = "|u1"
    row = (1, make_pictures.SIDE, make_pictures.SIDE)
    rounds, local = 150, {"local_steps": 1, "lr": 1}
    people = 40
    train: ClassVar[dict[str, object]] = {"optimizer": {"name": "adamw", "lr": 0.02}}

    def site_write(self, site: int) -> pathlib.Path:
        path = self.folder / f"{site}"
        make_pictures.folder_write(str(path), 400 * site, 80 + 10 * site, SHARES[(site - 1) % 3])
        return path

    def public_write(self) -> None:
        make_pictures.folder_write(str(self.folder / "public"), 600, 130)

    def together(self) -> tuple[bytes, bytes]:
        sites = [path.parent for path in sorted(self.folder.glob("[0-9]*/x.npy"))]
        return b"".join(rows_read(site / "x.npy") for site in sites), b"".join(rows_read(site / "y.npy") for site in sites)


class Notes:
    """Clinical notes. A small language model is pretrained to read them, and the clinics train an
    adapter that maps each complaint to its ward.
    """

    rounds, local = 60, {"local_steps": 2, "lr": 1}
    people = 40
    train: ClassVar[dict[str, object]] = {"seq": make_notes.TOKENS, "clip_norm": 0.1,
                                          "optimizer": {"name": "adamw", "lr": 0.08}, "schedule": {"name": "linear"}}
    public: ClassVar[dict[str, str]] = {"path": "public.jsonl"}
    policy: ClassVar[dict[str, object]] = {"delta": 1e-5}
    start: ClassVar[Start] = {"model": {"base": "base"}, "adapter": {"rank": 2, "alpha": 2}}

    def __init__(self, folder: pathlib.Path, gradmill: pathlib.Path) -> None:
        self.folder, self.gradmill = folder, gradmill
        make_notes.language_write(folder)
        train(gradmill, folder / "base",
              {"model": {"config": "config.json"}, "data": {"kind": "tokens", "path": "language.bin"},
               "train": {"steps": 6000, "batch": 32, "seq": make_notes.TOKENS, "clip_norm": 1,
                         "optimizer": {"name": "adamw", "lr": 0.003}, "schedule": {"name": "cosine", "warmup": 50}}})
        make_notes.tokenizer_write(folder / "base" / "tokenizer.json")

    def site_write(self, site: int) -> pathlib.Path:
        path = self.folder / f"site{site}.jsonl"
        make_notes.clinic_write(path, 400 * site, site % len(make_notes.WARDS), SHARES[(site - 1) % 3])
        return path

    def public_write(self) -> None:
        make_notes.clinic_write(self.folder / "public.jsonl", 600)

    def together_train(self) -> Start:
        train(self.gradmill, self.folder / "together",
              {**self.start, "data": {"kind": "text", "path": "site*.jsonl"},
               "train": {"steps": 1000, "batch": 100, "seq": make_notes.TOKENS,
                         "optimizer": {"name": "adamw", "lr": 0.01}}})
        return {**self.start, "adapter": {"from": "together"}}


SUBJECTS: dict[str, type[Readings | Pictures | Notes]] = {"readings": Readings, "pictures": Pictures, "notes": Notes}
