"""Makes parquet1.txz, with the program and the Python package of 30b654f5: make_parquet.py GRADMILL

That release converted a Parquet file in one way for `train`, and in another for `init`. Every
later one must replay both results from the table (tests/python/package/test_tables.py), so the
file is never made again.
"""

import json
import os
import subprocess
import sys
import tempfile
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from gradmill import _convert, _job, _progress

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "cli"))
import tiny_chat as tiny

program = Path(sys.argv[1]).resolve()
quiet = _progress.Progress(False, None, None)


def train(out, **keywords):
    """Writes the files that Python's `train` writes, and has the program train them."""
    keywords |= {"base": "base", "steps": 2, "batch": 2, "validation": 0, "adapter": {"rank": 2}}
    _job.JobFile(None, keywords, (), quiet).write(Path(out))
    words = ("train", f"{out}/job.json", "--out", out, "--keep-checkpoints", "0")
    subprocess.run([program, *words], check=True)


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    tiny.model("base")
    table = pa.table(
        {
            "weight_kg": pa.array([n + 0.8 for n in range(8)], pa.float32()),
            "price": [Decimal(f"{n}.50") for n in range(8)],
            "note": [word.encode() for word in tiny.WORDS[:8]],
            "kind": [0, 1] * 4,
        }
    )
    features = {"info": {"features": {"kind": {"_type": "ClassLabel", "names": ["even", "odd"]}}}}
    pq.write_table(
        table.replace_schema_metadata({"huggingface": json.dumps(features)}), "a.parquet"
    )
    # Both conversion formats give this table the same file size, since 42.0 became "42".
    pq.write_table(pa.table({"text": [Decimal(n) for n in range(40, 48)]}), "b.parquet")
    columns = {"instruction": "weight_kg", "output": "price", "note": None}
    train("trained", data="a.parquet", columns=columns)
    train("alike", data="b.parquet", seq=8)
    columns = {"instruction": "price", "output": "note"}
    train("converted", data=_convert.convert("a.parquet", ".", quiet), columns=columns)
    names = ("base", "a.parquet", "b.parquet", "trained", "alike", "converted")
    packing = ("--owner=0", "--group=0", "--numeric-owner", "--exclude=runs", "--exclude=job.json")
    packing += ("--exclude=data.jsonl",)
    subprocess.run(["tar", *packing, "-cJf", HERE / "parquet1.txz", *names], check=True)
