"""Makes a stored sample of a GRPO job with tools and its rollouts, using the gradmill package on
the Python path.

tests/training/rollout/record.sh repeats the job.
"""

import json
import os
import pathlib
import sys
import tarfile
import tempfile

import gradmill

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "training/rollout"))
import tool_model
from tool_model import call


def echo(text: str, times: float):
    """Repeats a text.

    Args:
        text: The text.
        times: How often.
    """
    return (text + "<|im_end|>") * times


CALLS = [call("echo", text="é", times=n) for n in (1, 9, 0.1234567890123)] + [call("fog"), "{x"]

with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    tool_model.write("base", tool_model.table(CALLS))
    rows = [{"prompt": [{"role": "user", "content": f"{n}?"}]} for n in range(4)]
    pathlib.Path("data.jsonl").write_text("".join(json.dumps(row) + "\n" for row in rows))
    objective = {"name": "grpo", "answers": 6, "tokens": 200, "tool_turns": 2, "result_bytes": 40}
    objective["tools"] = [gradmill.tool_schema(echo)]
    job = {"version": 2, "name": "tools", "model": {"base": "base"}, "adapter": {"rank": 1}}
    job |= {"data": {"path": "data.jsonl", "validation": 0.25}, "objective": objective}
    job["train"] = {"steps": 2, "batch": 12, "optimizer": {"lr": 0.01}}
    pathlib.Path("job.json").write_text(json.dumps(job))
    run = gradmill.train(
        "job.json", reward=lambda completions: map(len, completions), tools=[echo], out="first"
    )
    pathlib.Path("params").write_text(run.params)
    pathlib.Path("first.private/rollouts.jsonl").rename("rollouts.jsonl")
    objective["record"] = "rollouts.jsonl"
    pathlib.Path("job.json").write_text(json.dumps(job))
    with tarfile.open(HERE / "tools1.txz", "w:xz") as archive:
        for name in ("base", "job.json", "data.jsonl", "rollouts.jsonl", "params"):
            archive.add(name)
