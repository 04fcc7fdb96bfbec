"""Modal's own client accepts examples/proof/modal_proof.py. Only Modal's service is replaced, by
calls on this machine, and the clone by a tree whose proof is stopped at its time limit."""

import contextlib
import io
import os
import pathlib
import runpy
import subprocess
import sys
import tempfile
import types
from unittest import mock

import modal

LAUNCHER = str(pathlib.Path("examples/proof/modal_proof.py").resolve())
options_check = modal.Function.with_options
asked = []


def with_options(function, gpu):
    options_check(function, gpu=gpu)
    asked.append(gpu)

    def get(timeout):
        if gpu == "T4" and not list(pathlib.Path().glob("gpu-proof-*/H100")):
            raise TimeoutError(timeout)  # This card is queued until a later one has been saved.
        if gpu == "L4":
            raise modal.exception.FunctionTimeoutError
        return function.local("tree", 0.05)

    return types.SimpleNamespace(spawn=lambda *_: types.SimpleNamespace(get=get))


declined = subprocess.run([sys.executable, LAUNCHER], input=b"\n", capture_output=True, check=True)
assert declined.stdout.startswith(b"This costs at most 27.35 USD"), declined.stdout

with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    script = pathlib.Path("tree/scripts/gpu-proof")
    script.parent.mkdir(parents=True)
    script.write_text("import os, sys\nos.system(f'echo so far >{sys.argv[2]}/log; sleep 99')")
    with (
        mock.patch.object(modal.App, "run", lambda _: contextlib.nullcontext()),
        mock.patch.object(modal.Function, "with_options", with_options),
        mock.patch.object(sys, "stdin", io.StringIO("y\n")),
        mock.patch.object(sys, "argv", [LAUNCHER, "L4", "T4", "H100!"]),
    ):
        runpy.run_path(LAUNCHER, run_name="__main__")
    assert asked == ["L4", "T4", "H100!"]
    kept = {log.parent.name: log.read_text() for log in pathlib.Path().glob("gpu-proof-*/*/log")}
    assert kept == {"T4": "so far\n", "H100": "so far\n"}, kept
