#!/usr/bin/env python3
"""Writes datasets for bench/results/cpu.md from this repository's own text.

make.py chats MEGABYTES [TURNS]    conversations of sentences drawn from docs/, as JSON Lines
make.py lines COUNT PATTERN        COUNT long lines drawn from the files that match, as texts
"""

import glob
import json
import random
import sys
from pathlib import Path


def lines_of(pattern: str) -> list[str]:
    paths = sorted(glob.glob(pattern, recursive=True))
    texts = (Path(path).read_text(encoding="utf-8") for path in paths)
    lines = (line.strip() for text in texts for line in text.splitlines())
    return [line for line in lines if len(line) >= 60]


def chats(draw: random.Random, megabytes: int, turns: int = 3) -> None:
    lines = lines_of("docs/**/*.md")
    left = megabytes * 10**6
    while left > 0:
        messages = [
            {"role": role, "content": " ".join(draw.choices(lines, k=draw.randint(1, most)))}
            for _ in range(draw.randint(1, turns))
            for role, most in (("user", 2), ("assistant", 6))
        ]
        left -= sys.stdout.write(json.dumps({"messages": messages}) + "\n")


def main(arguments: list[str]) -> None:
    draw = random.Random(1)
    if arguments[:1] == ["chats"] and len(arguments) in (2, 3):
        chats(draw, *map(int, arguments[1:]))
    elif arguments[:1] == ["lines"] and len(arguments) == 3:
        for line in draw.sample(lines_of(arguments[2]), int(arguments[1])):
            print(json.dumps({"text": line}))
    else:
        sys.exit(__doc__)


if __name__ == "__main__":
    main(sys.argv[1:])
