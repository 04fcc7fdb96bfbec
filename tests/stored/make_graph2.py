"""Makes graph2.txz: an exported folder with all that version 2 adds, and the hash of its result.

It needs PyTorch and the package gradmill. tests/training/model/compare_exported.py trains the sample again.
"""

import json
import tarfile
import tempfile
from pathlib import Path

import gradmill
import torch
import torch.nn.functional as F
from torch import nn


class Captioner(nn.Module):
    def __init__(self):
        super().__init__()
        self.eyes = nn.Sequential(
            *(nn.Conv2d(2, 4, 3, 2, 2, 2, groups=2), nn.BatchNorm2d(4), nn.Hardswish()),
            *(nn.MaxPool2d(3, 2, 1), nn.ConvTranspose2d(4, 4, 2, 2), nn.AvgPool2d(3, 1, 1)),
        )
        self.table, self.mix = nn.Embedding(9, 4), nn.Linear(4, 12)

    def forward(self, image, input_ids, attention_mask):
        seen = self.eyes(image / 255).amax((2, 3))
        parts = (part.unsqueeze(1) for part in self.mix(self.table(input_ids)).chunk(3, -1))
        keys = attention_mask.bool()[:, None, None]
        read = F.scaled_dot_product_attention(*parts, attn_mask=keys)[:, 0, 0]
        if self.training:
            read = read + torch.randn_like(read) / 9 * torch.randint(2, [len(read), 1])
        pairs = torch.cdist(seen, read.sin())
        return (pairs.diagonal() + (-pairs).logsumexp(1)).sum() / len(pairs) ** 0.5


torch.manual_seed(0)
rows = [
    {
        "image": torch.randint(256, [2, 8, 8], dtype=torch.uint8),
        "input_ids": torch.randint(1, 9, [1 + at % 6]),
        "attention_mask": [1] * (1 + at % 6),
    }
    for at in range(48)
]
with tempfile.TemporaryDirectory() as scratch:
    out = Path(scratch, "graph2")
    job = gradmill.export(Captioner(), rows, validation=0.25, batch=8, out=out)
    fields = json.loads(job.read_text())
    fields["train"]["shards"] = 2
    fields["train"]["optimizer"]["groups"] = [{"names": ["eyes."], "lr": 0.01, "weight_decay": 0.1}]
    job.write_text(json.dumps(fields, indent=2))
    assert {"masks", "statistics", "evaluation"} <= json.loads(
        (out / "graph.json").read_text()
    ).keys()
    (out / "params.txt").write_text(gradmill.train(job, out=Path(scratch, "result")).params + "\n")
    with tarfile.open(Path(__file__).parent / "graph2.txz", "w:xz") as archive:
        archive.add(out, "graph2")
