"""Makes graph3.txz: an exported folder whose convolutions are in int8, and its result's hash.

It needs PyTorch and the package gradmill. tests/training/model/compare_exported.py trains the sample again.
"""

import tarfile
import tempfile
from pathlib import Path

import gradmill
import torch
import torch.nn.functional as F
from torch import nn

torch.manual_seed(0)
model = nn.Sequential(
    *(nn.Conv2d(1, 33, 1), nn.GELU(), nn.Conv2d(33, 33, (1, 2), 2, (0, 1))),
    *(nn.ReLU(), nn.Conv2d(33, 33, 1), nn.AdaptiveAvgPool2d(1), nn.Flatten()),
)
rows = [(torch.randn(1, 3, 4), at % 33) for at in range(8)]
with tempfile.TemporaryDirectory() as scratch:
    out = Path(scratch, "graph3")
    how = {"loss": lambda model, x, y: F.cross_entropy(model(x), y), "precision": "int8"}
    job = gradmill.export(model, rows, batch=4, out=out, **how)
    assert "f32_forward" not in job.read_text()
    (out / "params.txt").write_text(gradmill.train(job, out=Path(scratch, "result")).params + "\n")
    with tarfile.open(Path(__file__).parent / "graph3.txz", "w:xz") as archive:
        archive.add(out, "graph3")
