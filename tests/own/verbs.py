"""Every verb that writes into a place which the user names, with a tiny job and a market for it."""

import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "cli"))
from tiny_chat import job, model, write

PROGRAM = os.path.abspath(sys.argv.pop(1))
PATIENCE_S = 120
BROKER = "broker --open --key broker.key --house house.key.pub --listen tcp://127.0.0.1:0"

# Each verb writes below the folder "out". The keys are only names for the cases.
COMMANDS = {
    "train": "train job.json --out out",
    "train anew": "train job.json --out out --overwrite --set train.seed=5 --merge",
    "batch": "train job.json --out out --for 1h",
    "sweep": "train job.json --out out --sweep train.seed=1,2",
    "profile": "train job.json --out out/run --overwrite --profile-out out/file",
    "merge": "merge adapter --out out",
    "merge anew": "merge adapter --out out --overwrite --half",
    "eval": "eval adapter data.jsonl --out out/file",
    "generate": "generate adapter --prompts prompts.jsonl --tokens 3 --out out/file",
    "grad": "grad job.json --out out/file",
    "init": "init base data.jsonl --out out/file",
    "fetch": "fetch submitted --out out",
    "fetch anew": "fetch submitted --out out --overwrite --half",
    "state": "fetch other --state --out out",
    "submit": "submit job.json --workers any --out out",
    "worker": "worker --key guest.key --dir out --disk 1MiB",
    "data": "data add rows table.csv --policy policy.json --dir out",
    "broker": f"{BROKER} --dir out",
}
# These would take seconds, so only their refusal is tried.
SLOW = ("bench --key me.key --out out/file", "bench --svg out/file", "selftest --report out/file")
# These run until they are stopped, which happens once they have printed this.
READY = {"worker": "slot", "broker": " at tcp"}


def files(folder="out"):
    """Returns the contents of all files below the folder, and None for each folder."""
    return {
        str(path.relative_to(folder)): path.read_bytes() if path.is_file() else None
        for path in pathlib.Path(folder).rglob("*")
    }


def start(command, **environment):
    with open("said.txt", "w") as said:
        words = [PROGRAM, *command.split()]
        return subprocess.Popen(words, stdout=said, stderr=said, env=os.environ | environment)


def said():
    return pathlib.Path("said.txt").read_text(errors="replace")


def ready_await(process, sign):
    deadline = time.monotonic() + PATIENCE_S
    while process.poll() is None and sign not in said():
        assert time.monotonic() < deadline, said()
        time.sleep(0.01)


def run(command, **environment):
    process = start(command, **environment)
    try:
        if sign := READY.get(command.split()[0]):
            ready_await(process, sign)
            process.send_signal(signal.SIGTERM)
        return process.wait(PATIENCE_S)
    finally:
        process.kill()


def must(command):
    assert run(command) == 0, f"{command}: {said()}"
    return said()


class Verbs(unittest.TestCase):
    @classmethod
    def serve(cls, command, name):
        process = start(command)
        cls.addClassCleanup(process.wait)
        cls.addClassCleanup(process.kill)
        ready_await(process, READY[command.split()[0]])
        return pathlib.Path("said.txt").rename(f"{name}.log").read_text()

    @classmethod
    def setUpClass(cls):
        # Thousands of commands run here, and on a disk they would mostly wait for syncs.
        home = cls.enterClassContext(tempfile.TemporaryDirectory(dir="/dev/shm"))
        cls.enterClassContext(contextlib.chdir(home))
        os.mkdir("tmp")
        os.environ.update(HOME=home, TMPDIR=f"{home}/tmp", GRADMILL_THREADS="1")
        os.environ.update(XDG_CONFIG_HOME=home, XDG_CACHE_HOME=home)
        model("base")
        write("base/LICENSE", "The base's terms.")
        write("prompts.jsonl", '{"prompt": "fog?"}\n{"prompt": "tide?"}\n')
        # At this rate the validation loss soon rises, so best/ differs from the result.
        train = {"steps": 4, "save_every": 1, "eval_every": 1, "optimizer": {"lr": 0.3}}
        job(version=3, train=train, data={"validation": 0.2})
        must("train job.json --out adapter")
        for name in ("broker", "house", "guest", "me"):
            must(f"key new {name}.key")
        told = cls.serve(f"{BROKER} --dir broker", "broker")
        key, address = re.search(r"broker (\w+) at (tcp://\S+)", told).groups()
        os.environ.update(GRADMILL_BROKER=address, GRADMILL_BROKER_KEY=key, GRADMILL_KEY="me.key")
        cls.serve("worker --key house.key --dir house --priority normal", "house")
        must("submit job.json --workers any --out submitted")
        must("submit job.json --workers any --set name=other --set train.steps=100000")
        must("cancel other")
        write("table.csv", "person,x,target\n" + "".join(f"p{i},{i % 7},{i % 2}\n" for i in range(40)))
        buyer = pathlib.Path("me.key.pub").read_text().split()[-1]
        budget = {"epsilon": 4, "delta": 1e-5, "buyers": [buyer]}
        write("policy.json", {"classes": 2, "columns": {"x": [0, 7]}, **budget})

    def out_make(self, like=None):
        for folder in ("out", "out.private", "out-2"):
            shutil.rmtree(folder, ignore_errors=True)
        if like is None:
            os.mkdir("out")
        else:
            shutil.copytree(like, "out")
