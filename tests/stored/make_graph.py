"""Makes graph1.txz: a folder as gradmill.export writes it, and the hash of the weights that it trains.

It needs PyTorch and the package gradmill. tests/training/model/compare_exported.py trains the sample again.
"""
import tarfile
import tempfile
from pathlib import Path

import gradmill
import torch
import torch.nn.functional as F
from torch import nn


class Reader(nn.Module):
    def __init__(self):
        super().__init__()
        self.table = nn.Embedding(9, 8).requires_grad_(False)
        self.mix = nn.Linear(8, 24)
        self.head = nn.Sequential(nn.Conv1d(8, 4, 3), nn.BatchNorm1d(4), nn.GELU(), nn.Dropout(0.1),
                                  nn.Flatten(), nn.LayerNorm(12), nn.Linear(12, 3))

    def forward(self, ids):
        parts = self.mix(self.table(ids)).chunk(3, -1)
        mixed = F.scaled_dot_product_attention(*(part.unsqueeze(1) for part in parts), is_causal=True)
        return self.head(mixed.squeeze(1).transpose(1, 2))


torch.manual_seed(0)
rows = [(ids, int(ids[0]) % 3) for ids in torch.randint(9, [64, 5])]
with tempfile.TemporaryDirectory() as scratch:
    job = gradmill.export(Reader(), rows, loss=lambda model, x, y: F.cross_entropy(model(x), y),
                          validation=0.25, out=Path(scratch, "graph1"))
    (job.parent / "params.txt").write_text(gradmill.train(job, out=Path(scratch, "result")).params + "\n")
    with tarfile.open(Path(__file__).parent / "graph1.txz", "w:xz") as archive:
        archive.add(job.parent, "graph1")
