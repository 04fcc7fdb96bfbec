"""Helpers for the tests of `eval`, which run the gradmill program named by sys.argv[1]."""

import json
import pathlib
import subprocess
import sys

import tiny_chat as tiny


def run(*words, code=0):
    done = subprocess.run([sys.argv[1], *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0 if code == 0 else done.returncode > 0, (words, done.stderr)
    return done.stdout, " ".join(done.stderr.split())


def evaluate(*words):
    return json.loads(run("eval", *words, "--json")[0])


def refusal(*words):
    return run("eval", *words, code=1)[1]


def write(path, rows):
    tiny.write(path, "".join(json.dumps(row) + "\n" for row in rows))
    return path


def lines(path):
    return [json.loads(line) for line in pathlib.Path(path).read_text("utf-8").splitlines()]
