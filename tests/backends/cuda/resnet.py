"""Exports the two graphs that the tests of GPUs use. Neither needs its weights.

    PYTHONPATH=python build-torch/bin/python tests/backends/cuda/resnet.py

It writes the self-test's src/training/conformance/resnet/resnet.json, and bench/gpu/resnet50.json, which is timm's
ResNet-50 with frozen batch norm, for ten classes and images of 224 pixels.
"""

import json
import pathlib
import tempfile
from typing import Any

import gradmill
import timm
import torch
from torch import nn

ROOT = pathlib.Path(__file__).resolve().parents[3]
CLASSES = 10


def layer(inputs: int, outputs: int, side: int, stride: int = 1, groups: int = 1) -> nn.Sequential:
    conv = nn.Conv2d(inputs, outputs, side, stride, side // 2, groups=groups, bias=False)
    return nn.Sequential(conv, nn.BatchNorm2d(outputs))


class Block(nn.Module):
    def __init__(self, shortcut: nn.Module, *body: nn.Module) -> None:
        super().__init__()
        self.shortcut, self.body = shortcut, nn.Sequential(*body)

    def forward(self, x: torch.Tensor) -> torch.Tensor:
        return torch.relu(self.body(x) + self.shortcut(x))


def small() -> nn.Module:
    bottleneck = layer(8, 12, 1), nn.ReLU(), layer(12, 12, 3, 2), nn.ReLU(), layer(12, 32, 1)
    return nn.Sequential(
        *(layer(3, 8, 5, 2), nn.ReLU(), nn.MaxPool2d(3, 2, 1)),
        Block(layer(8, 32, 1, 2), *bottleneck),
        Block(nn.Identity(), layer(32, 32, 3, groups=32), nn.ReLU(), layer(32, 32, 1)),
        *(nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(32, CLASSES)),
    )


def loss(model: Any, image: torch.Tensor, label: torch.Tensor) -> torch.Tensor:
    return nn.functional.cross_entropy(model((image / 255 - 0.45) / 0.225), label)


def graph_write(model: nn.Module, side: int, learning: int, path: str) -> None:
    """Export freezes the batch norms that have seen a batch, here all but the last `learning`."""
    norms = [each for each in model.modules() if isinstance(each, nn.BatchNorm2d)]
    for norm in norms[: len(norms) - learning]:
        norm.get_buffer("num_batches_tracked").fill_(1)
        norm.get_buffer("running_mean").normal_(0, 0.1)
        norm.get_buffer("running_var").uniform_(0.5, 2)
    images = torch.randint(256, [64, 3, side, side], dtype=torch.uint8)
    rows = torch.utils.data.TensorDataset(images, torch.randint(CLASSES, [64]))
    with tempfile.TemporaryDirectory() as folder:
        gradmill.export(model, rows, loss=loss, out=f"{folder}/job", progress=False)
        graph = json.loads(pathlib.Path(folder, "job/graph.json").read_text())
    (ROOT / path).write_text(json.dumps(graph, separators=(",", ":")) + "\n")


torch.manual_seed(0)
graph_write(small(), 20, 1, "src/training/conformance/resnet/resnet.json")
graph_write(timm.create_model("resnet50", num_classes=CLASSES), 224, 0, "bench/gpu/resnet50.json")
