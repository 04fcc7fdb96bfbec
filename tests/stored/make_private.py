"""Makes private1.txz, a stopped GRPO run on rows from Python, with its private folder.

Run it with the package on PYTHONPATH. Its base is that of tools1.txz.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import threading

import gradmill

STORED = pathlib.Path(__file__).resolve().parent


def reward(completion_ids: list[list[int]]) -> list[float]:
    return [ids[0] / 512 for ids in completion_ids]


with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    subprocess.run(["tar", "-xJf", STORED / "tools1.txz", "base"], check=True)
    job = {"base": "base", "adapter": {"rank": 2}, "steps": 4, "batch": 4, "lr": 0.01}
    job |= {"data": [{"prompt": f"{n}?"} for n in range(8)], "reward": reward}
    job |= {"objective": {"name": "grpo", "answers": 2, "tokens": 4}}
    pathlib.Path("params").write_text(gradmill.train(**job, out="whole").params)
    gradmill.train(**job, out="stopped")
    # A checkpoint fits only one path of the base, so the stored job names a relative one.
    written = pathlib.Path("stopped/job.json")
    written.write_text(json.dumps(json.loads(written.read_text()) | {"model": {"base": "../base"}}))
    stop = threading.Event()
    stops = {"cancel": stop, "callback": lambda _: stop.set(), "overwrite": True}
    with contextlib.suppress(gradmill.Error):
        gradmill.train(written, out="stopped", reward=reward, **stops)
    kept = ("base", "params", "stopped", "stopped.private")
    packing = ("tar", "--owner=0", "--group=0", "--exclude=checkpoint-*", "-cJf")
    subprocess.run([*packing, STORED / "private1.txz", *kept], check=True)
