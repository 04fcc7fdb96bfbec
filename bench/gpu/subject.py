"""What both sides of a row in bench/gpu/run share: the options, the model, the data and the report."""

import argparse
import json
import random
import runpy
import statistics
import string
import tempfile
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RANK, WARM_STEPS, TIMED_STEPS = 16, 3, 5
NOT_INSTALLED = 77


def options_read(kinds: Iterable[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("kind", choices=list(kinds))
    parser.add_argument("name")
    for name in ("program", "device", "models", "model", "data"):
        parser.add_argument(f"--{name}")
    for name in ("nf4", "whole", "small"):
        parser.add_argument(f"--{name}", action="store_true")
    parser.add_argument("--batch", type=int, default=2)
    parser.add_argument("--seq", type=int, default=2048)
    args = parser.parse_args()
    if args.small:
        args.batch, args.seq = 2, 32
    return args


def model_find(args: argparse.Namespace) -> Path:
    """Returns the folder of the named Llama, which the first caller writes."""
    if args.model and args.name == "8b":
        return Path(args.model)
    folder = Path(args.models, args.name)
    if not folder.exists():
        with tempfile.TemporaryDirectory(dir=".") as work:  # This process may be stopped meanwhile.
            write = runpy.run_path(str(ROOT / "scripts/seeded_model.py"))["model_write"]
            write("tiny" if args.small else args.name, Path(work, "model"))
            Path(work, "model").rename(folder)
    return folder


def records_find(args: argparse.Namespace) -> Path:
    """Returns the epoch's records. Seeded ones are as many as GSM8K's test split has, and about as
    long in bytes as those are in tokens, since the seeded models have a token for each byte."""
    if args.data:
        return Path(args.data)
    draw = random.Random(1)

    def text(mean: int) -> str:
        return "".join(draw.choices(string.ascii_lowercase, k=draw.randint(mean // 2, mean * 3 // 2)))

    count, scale = (24, 1) if args.small else (1319, 10)
    records = ({"question": text(6 * scale), "answer": text(10 * scale)} for _ in range(count))
    path = Path("records.jsonl")
    path.write_text("".join(json.dumps(record) + "\n" for record in records))
    return path


def rate_print(count: float, unit: str, seconds: list[float]) -> None:
    rates = sorted(count / each for each in seconds)
    figures = {"median": statistics.median(rates), "low": rates[0], "high": rates[-1]}
    print(json.dumps({"unit": f"{unit}/s", **figures}))
