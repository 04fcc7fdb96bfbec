"""Runs a notebook's cells as Colab does, where a failing shell command does not stop the run.

Usage: notebook.py NOTEBOOK. The simulated user uploads the archive in the working directory.
"""

import json
import pathlib
import re
import subprocess
import sys
import types


def upload():
    return {path.name: path.read_bytes() for path in pathlib.Path().glob("*.tar.gz")}


def download(name):
    report = json.loads(pathlib.Path(name).read_text())
    print("downloaded a report that has passed:", report["passed"])


def shell(line):
    subprocess.run(["sh", "-c", line], check=False)


files = types.SimpleNamespace(upload=upload, download=download)
sys.modules["google.colab"] = types.SimpleNamespace(files=files)
names = {"shell": shell}
for cell in json.loads(pathlib.Path(sys.argv[1]).read_text())["cells"]:
    if cell["cell_type"] == "code":
        code = re.sub(r"(?m)^!(.*)", lambda line: f"shell(f{line[1]!r})", "".join(cell["source"]))
        exec(code, names)  # noqa: S102 - the notebook's own code
