"""Writes the rollouts and the final hash of the GRPO job in rollouts3/, using the gradmill package
on the Python path.

The job's updates share their prompts, so the hash changes with any rule that shapes or packs them.
"""

import pathlib
import shutil
import tempfile

import gradmill

SAMPLE = pathlib.Path(__file__).resolve().parent / "rollouts3"


def length(completion_ids):
    return [len(ids) for ids in completion_ids]


with tempfile.TemporaryDirectory() as folder:
    run = gradmill.train(SAMPLE / "job.json", reward=length, out=f"{folder}/run")
    shutil.copy(run.out.with_suffix(".private") / "rollouts.jsonl", SAMPLE)
    (SAMPLE / "params").write_text(run.params + "\n")
