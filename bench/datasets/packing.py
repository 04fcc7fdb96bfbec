#!/usr/bin/env python3
"""Learned tokens per second of a LoRA job on chats of 30 to 300 tokens, with and without packing.

packing.py GRADMILL [MODEL]     the model must have been pulled
"""

import json
import random
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

CHATS, STEPS = 2000, 4


def chats_write(path: Path) -> None:
    """Random token ids, of which the first third is the prompt."""
    draw = random.Random(1)
    with path.open("w", encoding="utf-8") as file:
        for _ in range(CHATS):
            ids = [draw.randrange(100, 30000) for _ in range(draw.randint(30, 300))]
            labels = [-100 if 3 * i < len(ids) else token for i, token in enumerate(ids)]
            file.write(json.dumps({"input_ids": ids, "labels": labels}) + "\n")


def measure(gradmill: str, folder: Path, model: str, seq: int, packing: bool) -> None:
    job = {
        "name": "packing",
        "model": {"base": model},
        "adapter": {},
        "data": {"path": "chats.jsonl", "validation": 0, "packing": packing},
        "train": {"seq": seq, "batch": 1024 // seq, "steps": STEPS},
    }
    (folder / "job.json").write_text(json.dumps(job), encoding="utf-8")
    out = folder / f"out-{seq}-{packing}"
    command = [gradmill, "train", str(folder / "job.json"), "--out", str(out), "--threads", "1"]
    said = " ".join(subprocess.run(command, check=True, capture_output=True, text=True).stderr.split())
    learned = int(re.findall(r"(\d+) of them in the loss", said)[0])
    rows = int(re.findall(r"in (\d+) rows", said)[0]) if packing else CHATS
    log = [json.loads(line) for line in (out / "log.jsonl").read_text(encoding="utf-8").splitlines()]
    rate = statistics.median(line["tokens_per_s"] for line in log[1:] if "tokens_per_s" in line)
    print(f"| {seq} | {packing} | {rows} | {rate:.0f} | {rate * learned / (rows * seq):.0f} |")


def main(gradmill: str, model: str = "HuggingFaceTB/SmolLM2-135M-Instruct") -> None:
    print("| seq | packing | rows | tokens/s | learned tokens/s |\n|---|---|---|---|---|")
    with tempfile.TemporaryDirectory() as folder:
        chats_write(Path(folder) / "chats.jsonl")
        for seq, packing in ((1024, False), (320, False), (1024, True)):
            measure(gradmill, Path(folder), model, seq, packing)


if __name__ == "__main__":
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    main(*sys.argv[1:])
