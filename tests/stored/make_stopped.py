"""Makes a stored sample of a stopped run that continues an adapter: make_stopped.py GRADMILL NAME

The sample stopped-misread comes from release f218569, with input files that this release misread.
The sample stopped-overrides has overridden config fields and a run.json.
The sample stopped-fast comes from release 30a5275, which gave fast/1 its base in f32.
The sample stopped-fast4 has job version 4, under which fast/1 keeps a base in NF4.
tests/cli/no_silent_loss.py resumes them.
"""

import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
from tiny_chat import CHATS, MARKS, job, model, read, said, tokenizer, write

program, name = os.path.abspath(sys.argv[1]), sys.argv[2]
train = [program, "train", "job.json", "--json", "--keep-checkpoints", "0", "--out"]
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    model("base")
    overrides = {"config": {"rope_theta": 500}} if name == "stopped-overrides" else {}
    job(adapter={"rank": 1}, model=overrides)
    subprocess.run([*train, "first"], check=True)
    config = read("first/adapter_config.json")
    write("first/adapter_config.json", config | {"base_model_name_or_path": "base"})
    rows = CHATS
    if name == "stopped-misread":
        tokenizer("first", [*MARKS[:3], "<answer>"])
        tool = {"name": "f", "parameters": {"properties": {"n": {"type": "integer"}}}}
        call = said("assistant", "<answer>", tool_calls=[{"name": "f", "arguments": {"n": 2.0}}])
        rows = [
            {"prompt": json.dumps([said("user", "Fog?")]), "completion": "Aye.", "kto_tag": False},
            {"messages": [said("user", "Two?"), call], "functions": [tool]},
        ]
    fast = {"version": None, "profile": "fast/1"} if name == "stopped-fast" else {}
    if name == "stopped-fast4":
        fast = {"version": 4, "profile": "fast/1", "model": {"quantize": "nf4"}}
    job(rows, adapter={"from": "first"}, train={"steps": 200, "seq": 256}, **fast)
    done = subprocess.run([*train, "whole"], check=True, capture_output=True).stdout
    write("params.txt", json.loads(done.splitlines()[-1])["params"])
    with subprocess.Popen([*train, "out"], stdout=subprocess.PIPE) as run:
        for _ in range(150):
            run.stdout.readline()
        run.send_signal(signal.SIGINT)
    assert run.returncode == 9, "the run has ended before it was stopped; try again"
    for unneeded in ("whole", "first/runs", "out/runs"):
        shutil.rmtree(unneeded)
    with tarfile.open(HERE / f"{name}.txz", "w:xz") as archive:
        archive.add(".")
