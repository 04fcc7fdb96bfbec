"""Makes a stored sample of a stopped GRPO run, with all its rollouts and answers.

make_rollouts.py GRADMILL N

N is the version of the rollouts' format. Sample 1 comes from release d04f335, and has prompts and
answers that this release misread. The Python package on the path computes the rewards, and GRADMILL
verifies all that the package has recorded.
"""

import json
import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile

import gradmill

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
from tiny_chat import MARKS, job, model, read, said, tokenizer, write

program, version = os.path.abspath(sys.argv[1]), int(sys.argv[2])
ROWS = [
    {"messages": [{"from": "human", "value": "Fog?"}, {"from": "gpt", "value": "Aye."}]},
    {"prompt": json.dumps([said("user", "Tide?")])},
    {"instruction": "Gull?", "output": "No.", "text": "Gull? No."},
    {"prompt": [said("user", "Reef?")], "images": ["reef.png"]},
]


def length(completions):
    return [len(json.dumps(completion)) for completion in completions]


def replay(record, out):
    words = [program, "train", "job.json", "--json", "--keep-checkpoints", "0", "--out", out]
    words += ["--set", f"objective.record={record}"]
    return subprocess.run(words, stdout=subprocess.PIPE, text=True, check=False).stdout


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    model("base")
    tokenizer("base", [*MARKS[:3], "<|channel>", "<channel|>"])
    job(
        ROWS,
        adapter={"rank": 1},
        objective={"name": "grpo", "answers": 4, "tokens": 24},
        data={"validation": 0 if version == 1 else 0.25},
        train={"steps": 4, "batch": 8, "seq": 80, "eval_every": 2},
    )
    gradmill.train("job.json", reward=length, out="first")
    write("params", json.loads(replay("first/rollouts.jsonl", "whole").splitlines()[-1])["params"])
    lines = pathlib.Path("whole/rollouts.jsonl").read_text().split("\n")
    write("whole.jsonl", "\n".join(lines))
    write("half.jsonl", "\n".join(lines[:20]))
    replay("half.jsonl", "stopped")
    assert read("stopped/state/run.json")
    generate = [program, "generate", "base", "--prompts", "data.jsonl", "--tokens", "24"]
    subprocess.run([*generate, "--out", "answers.jsonl"], check=True)
    with tarfile.open(HERE / f"stopped-rollouts{version}.txz", "w:xz") as archive:
        for name in ("base", "job.json", "data.jsonl", "params", "whole.jsonl", "answers.jsonl"):
            archive.add(name)
        for name in ("state", "rollouts.jsonl", "log.jsonl"):
            archive.add(f"stopped/{name}")
