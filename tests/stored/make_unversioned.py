"""Writes unversioned1.txz with a release that gave version 1 to a job file without a version.

make_unversioned.py GRADMILL

It has such a job, a finished and a stopped run of it, a stopped sweep, and a file of answers.
tests/cli/default_version.py goes on with each.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
import tiny_chat as tiny

PROGRAM = os.path.abspath(sys.argv[1])


def run(*words, code=0):
    assert subprocess.run([PROGRAM, *words], check=False).returncode == code


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    tiny.model("base")
    tiny.job(version=None, adapter={"rank": 1}, train={"steps": 3, "batch": 2})
    tiny.write("prompts.jsonl", '{"instruction": "Fog?", "output": "Fog", "text": "Q: Fog?"}\n' * 2)
    run("train", "job.json", "--out", "finished")
    run("train", "job.json", "--out", "stopped", "--for", "1ms", code=75)
    run("train", "job.json", "--out", "sweep", "--sweep", "train.seed=2,1", "--for", "1ms", code=75)
    run("generate", "base", "--prompts", "prompts.jsonl", "--tokens", "4", "--out", "answers.jsonl")
    names = sorted(os.listdir())
    subprocess.run(
        [
            "tar",
            "--owner=0",
            "--group=0",
            "--exclude=runs",
            "-cJf",
            HERE / "unversioned1.txz",
            *names,
        ],
        check=True,
    )
