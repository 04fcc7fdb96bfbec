"""Builds random small models and losses. Each must train as in PyTorch at other batch sizes than it
was exported for, or be refused with a reason.
"""

import copy
import os
import random
import re

import gradmill
import torch
import torch.nn.functional as F
from conftest import compare_steps, graph_of_job, training_copy
from torch import nn

FIRST_SEED = int(os.environ.get("GM_SEED", "0"))
TRIALS = 40
# Each layer keeps the shape (batch, 4, 4, 4). `m` has the weights of one layer.
LAYERS = [
    lambda m, h: m["linear"](h).tanh(),
    lambda m, h: m["conv"](h) + h,
    lambda m, h: F.hardswish(m["depthwise"](h)),
    lambda m, h: m["norm"](h),
    lambda m, h: h * h.mean((2, 3), keepdim=True).sigmoid(),
    lambda m, h: F.interpolate(F.avg_pool2d(h, 2), scale_factor=2, mode="bilinear") + h.mT,
    lambda m, h: F.max_pool2d(h, 3, 1, 1),
    lambda m, h: h.roll(1, 0) * 0.3 + h,
    lambda m, h: h - h.mean(0) / 2,
    lambda m, h: h / len(h) ** 0.5,
    lambda m, h: h.transpose(0, 1).reshape(4, -1).softmax(1).view(4, -1, 4, 4).transpose(0, 1) * 9,
    lambda m, h: h + torch.randn_like(h) / 9,
    lambda m, h: h * (torch.arange(len(h)) < 6).view(-1, 1, 1, 1),
    lambda m, h: h * (2 if len(h) > 6 else 1),
    lambda m, h: torch.cat([h[:2] * 2, h[2:]]),
    lambda m, h: h.gather(3, h.argmax(2, keepdim=True).expand_as(h)) + h,
    lambda m, h: h * (h.square().mean(1, keepdim=True) + 1).rsqrt(),
    lambda m, h: h.sort(1).values,
    lambda m, h: h * (1 + len(h) % 2),
]
# Each loss gets logits (batch, 4) and labels (batch).
LOSSES = [
    lambda z, y: F.cross_entropy(z, y),
    lambda z, y: F.cross_entropy(z, y, reduction="sum") / (len(z) + 1),
    lambda z, y: (z[:, None] - z[None]).square().mean(),
    lambda z, y: (torch.cdist(z, z + 1) - 3).relu().sum() / (len(z) * (len(z) - 1)),
    lambda z, y: F.cross_entropy(z @ z.tanh().T, torch.arange(len(z))),
    lambda z, y: ((z @ z.T - torch.eye(len(z))) * (y[:, None] == y)).square().mean() / 9,
    lambda z, y: (z.logsumexp(1) - z[torch.arange(len(z)), y]).mean(),
    lambda z, y: F.mse_loss(z[:, 0], y / (y.max() + 1)),
    lambda z, y: (z.var(0) - 1).abs().mean(),
    lambda z, y: (z[:, 0] * (y > 0)).sum() / (y > 0).sum().clamp(min=1),
    lambda z, y: z[-3:].square().mean(),
]


def weights():
    convs = {"conv": nn.Conv2d(4, 4, 3, padding=2, dilation=2), "norm": nn.BatchNorm2d(4)}
    convs["depthwise"] = nn.Conv2d(4, 4, 3, padding=1, groups=4)
    return nn.ModuleDict({"linear": nn.Linear(4, 4), **convs})


def trial(seed):
    """Returns at how many batch sizes the model trained."""
    draw = random.Random(seed)
    torch.manual_seed(seed)
    layers, terms = draw.choices(LAYERS, k=draw.randint(1, 3)), draw.sample(LOSSES, 2)
    share = draw.choice([1, 1e-3])
    model = nn.ModuleList([nn.Linear(4, 4), *(weights() for _ in layers), nn.Linear(64, 4)])

    def loss(model, x, y):
        h = model[0](x)
        for layer, own in zip(layers, model[1:]):
            h = layer(own, h)
        z = model[-1](h.flatten(1))
        return terms[0](z, y) + share * terms[1](z, y)

    trained = 0
    for count in draw.sample([3, 4, 9, 16, 33], 2):
        rows = [(torch.randn(4, 4, 4), draw.randrange(4)) for _ in range(count)]
        ours = copy.deepcopy(model)
        try:
            gradmill.export(ours, rows, loss=loss, batch=5, out="job", overwrite=True)
            compare_steps(ours, training_copy(model), rows, loss, steps=1, shards=1)
            trained += 1
        except gradmill.InputError as refusal:
            if "sort" in refusal.message:
                assert re.search(r"no rule.*\n  sort, in the loss \(.*:\d+\)", refusal.message)
            else:
                graph = graph_of_job()
                assert "is the model only for" in refusal.message, seed
                assert not graph["samples_min"] <= count <= graph.get("samples_max", count), seed
    return trained


def test_random_models_train_as_in_pytorch_or_are_refused():
    trained = [trial(seed) for seed in range(FIRST_SEED, FIRST_SEED + TRIALS)]
    assert sum(trained) >= TRIALS
