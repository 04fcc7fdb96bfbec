"""Makes provenance1-prompted.txz with the release 30b654f5: make_provenance_prompted.py GRADMILL

That release's Python package must be on PYTHONPATH, beside pyarrow. The results have a Modelfile
and a template with defaults, their base was pulled, and their data was converted from Parquet,
with the mark "<not text>" for bytes. Every release must replay them (tests/cli/provenance.py), so
the file is never made again.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import pyarrow
import pyarrow.parquet
from gradmill import _convert, _progress

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
import tiny_chat as tiny

COMMIT = "1" * 40
COMMANDS = (
    "train job.json --out adapter --keep-checkpoints 0",
    "merge adapter --out merged",
    "train job.json --out direct --keep-checkpoints 0 --merge --half",
    "train job.json --out whole --keep-checkpoints 0 --set adapter=null --half",
)

program = Path(sys.argv[1]).resolve()
with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    os.environ["HF_HUB_CACHE"] = f"{folder}/hub"
    tiny.model(f"hub/models--org--base/snapshots/{COMMIT}")
    tiny.write("hub/models--org--base/refs/main", COMMIT)
    rows = [{"prompt": f"{word}?", "completion": word.encode()} for word in tiny.WORDS]
    pyarrow.parquet.write_table(pyarrow.Table.from_pylist(rows), "rows.parquet")
    converted = _convert.convert("rows.parquet", ".", _progress.Progress(False, None, None))
    data = {"chat": True, "system": "Be brief.", "chat_template_kwargs": {"enable_thinking": False}}
    model = {"base": "org/base"}
    tiny.job("", version=3, model=model, adapter={"rank": 2}, data=data, train={"seq": 96})
    shutil.copy(converted, "data.jsonl")
    for words in COMMANDS:
        subprocess.run([program, *words.split()], check=True)
    kept = ("hub", "data.jsonl", "adapter", "merged", "direct", "whole")
    packing = ("--owner=0", "--group=0", "--numeric-owner", "--exclude=runs", "--exclude=state")
    subprocess.run(["tar", *packing, "-cJf", HERE / "provenance1-prompted.txz", *kept], check=True)
