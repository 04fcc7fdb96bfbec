"""Makes provenance1.txz: make_provenance.py GRADMILL

It has an adapter and its merged model, with their inputs. Every release must replay both
(tests/cli/provenance.py), so the file is never made again.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
import tiny_chat as tiny

program = Path(sys.argv[1]).resolve()
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    tiny.model("base")
    tiny.job(version=2, adapter={"rank": 2}, data={"validation": 0.2}, train={"steps": 5})
    for words in ("train job.json --out adapter", "merge adapter --out merged --half"):
        keep = ["--keep-checkpoints", "0"] if words.startswith("train") else []
        subprocess.run([program, *words.split(), *keep], check=True)
    kept = ("base", "data.jsonl", "adapter", "merged")
    packing = ("--owner=0", "--group=0", "--numeric-owner", "--exclude=runs")
    subprocess.run(["tar", *packing, "-cJf", HERE / "provenance1.txz", *kept], check=True)
