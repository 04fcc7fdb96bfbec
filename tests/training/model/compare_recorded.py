"""Compares the loss and the gradients of a Llama with those that record_gradients.py got from
transformers and PEFT: per tensor ||g - r|| / ||r|| <= 1e-5. It needs nothing but Python.

  compare_recorded.py GRADMILL
"""
import array
import json
import math
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).parent / "recorded"
TENSORS = {"whole": 21, "lora": 29}  # How many tensors each recording has, including the loss.


def tensors(path):
    """Returns the dtype, shape and bytes of each tensor in a safetensors file, by name."""
    data = Path(path).read_bytes()
    start = 8 + int.from_bytes(data[:8], "little")
    return {name: (at["dtype"], at["shape"], data[start:][slice(*at["data_offsets"])])
            for name, at in json.loads(data[8:start]).items() if name != "__metadata__"}


def error(found, wanted):
    assert found[:2] == wanted[:2] and wanted[0] == "F32", (found[:2], wanted[:2])
    ours, theirs = array.array("f", found[2]), array.array("f", wanted[2])
    return math.dist(ours, theirs) / math.hypot(*theirs)


def check(gradmill, name, folder):
    subprocess.run([gradmill, "grad", HERE / f"{name}.json", "--out", folder / "gradients",
                    "--batch-out", folder / "batch"], check=True)
    assert tensors(folder / "batch") == tensors(HERE / f"{name}-batch.safetensors"), "another batch"
    found, wanted = tensors(folder / "gradients"), tensors(HERE / f"{name}-gradients.safetensors")
    assert set(found) == set(wanted) and len(wanted) == TENSORS[name], set(found) ^ set(wanted)
    errors = {key: error(found[key], wanted[key]) for key in wanted}
    wrong = {key: value for key, value in errors.items() if not value <= 1e-5}
    assert not wrong, f"{name}: {wrong}"
    print(f"{name}: {len(errors)} tensors are off by at most {max(errors.values()):.1e}")


if __name__ == "__main__":
    for job in TENSORS:
        with tempfile.TemporaryDirectory() as temporary:
            check(sys.argv[1], job, Path(temporary))
