"""Test models and losses, written by hand the way PyTorch users commonly write them."""

import math

import torch
import torch.nn.functional as F
from torch import nn


class UNet(nn.Module):
    """A UNet. `up` is "transposed" or an interpolation mode; `norm(channels)` makes a norm."""

    def __init__(self, classes=3, width=8, up="transposed", norm=lambda n: nn.GroupNorm(2, n)):
        super().__init__()

        def block(inputs, outputs):
            return nn.Sequential(
                *(nn.Conv2d(inputs, outputs, 3, padding=1), norm(outputs), nn.ReLU(inplace=True)),
                *(nn.Conv2d(outputs, outputs, 3, padding=1), norm(outputs), nn.ReLU(inplace=True)),
            )

        def upsample(inputs):
            if up == "transposed":
                return nn.ConvTranspose2d(inputs, inputs // 2, 2, stride=2)
            larger = nn.Upsample(scale_factor=2, mode=up)
            return nn.Sequential(larger, nn.Conv2d(inputs, inputs // 2, 1))

        self.first = block(1, width)
        self.down = nn.ModuleList(block(n, 2 * n) for n in (width, 2 * width))
        self.up = nn.ModuleList(upsample(2 * n) for n in (2 * width, width))
        self.merge = nn.ModuleList(block(2 * n, n) for n in (2 * width, width))
        self.head = nn.Conv2d(width, classes, 1)

    def forward(self, x):
        x, skips = self.first(x), []
        for down in self.down:
            skips.append(x)
            x = down(F.max_pool2d(x, 2))
        for up, merge in zip(self.up, self.merge):
            x, skip = up(x), skips.pop()
            x = F.pad(x, [0, skip.shape[3] - x.shape[3], 0, skip.shape[2] - x.shape[2]])
            x = merge(torch.cat([skip, x], dim=1))
        return self.head(x)


def shapes(count, side=16):
    """Returns noisy images of a bright and a dark square, with masks that label them 1 and 2."""
    rows = []
    for _ in range(count):
        mask = torch.zeros(side, side, dtype=torch.long)
        for label, (top, left) in enumerate(torch.randint(side * 2 // 3, [2, 2]).tolist(), 1):
            mask[top : top + side // 3, left : left + side // 3] = label
        image = torch.tensor([110, 190, 30])[mask] + torch.randint(40, [side, side])
        rows.append((image.to(torch.uint8).unsqueeze(0), mask))
    return rows


def dice(probabilities, truth):
    overlap = 2 * (probabilities * truth).sum((2, 3))
    areas = probabilities.sum((2, 3)) + truth.sum((2, 3))
    areas = torch.where(areas == 0, overlap, areas)
    return 1 - ((overlap + 1) / (areas + 1)).mean()


def pixel_loss(model, image, mask):
    return F.cross_entropy(model(image / 255), mask)


def pixel_and_dice_loss(model, image, mask):
    logits = model(image / 255)
    truth = F.one_hot(mask, logits.shape[1]).permute(0, 3, 1, 2).float()
    return F.cross_entropy(logits, mask) + dice(logits.softmax(1), truth)


def binary_and_dice_loss(model, image, mask):
    probabilities, truth = model(image / 255)[:, :1].sigmoid(), (mask == 1).unsqueeze(1).float()
    return F.binary_cross_entropy(probabilities, truth) + dice(probabilities, truth)


class CausalAttention(nn.Module):
    """Causal self-attention with an explicit mask and softmax, as nanoGPT writes it."""

    def __init__(self, width, heads, length):
        super().__init__()
        self.heads, self.drop = heads, nn.Dropout(0.1)
        self.qkv, self.out = nn.Linear(width, 3 * width), nn.Linear(width, width)
        self.register_buffer("seen", torch.ones(1, 1, length, length).tril())

    def forward(self, x):
        samples, length, width = x.shape
        parts = self.qkv(x).split(width, dim=2)
        q, k, v = (part.view(samples, length, self.heads, -1).transpose(1, 2) for part in parts)
        scores = (q @ k.transpose(-2, -1)) * (1.0 / math.sqrt(k.size(-1)))
        scores = scores.masked_fill(self.seen[:, :, :length, :length] == 0, float("-inf"))
        y = self.drop(F.softmax(scores, dim=-1)) @ v
        return self.out(y.transpose(1, 2).contiguous().view(samples, length, width))


class GPT(nn.Module):
    def __init__(self, vocab=50, width=16, length=12):
        super().__init__()
        self.tokens, self.positions = nn.Embedding(vocab, width), nn.Embedding(length, width)
        self.blocks = nn.ModuleList(
            nn.Sequential(nn.LayerNorm(width), layer)
            for _ in range(2)
            for layer in (
                CausalAttention(width, 2, length),
                nn.Sequential(nn.Linear(width, 2 * width), nn.GELU(), nn.Linear(2 * width, width)),
            )
        )
        self.head = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, vocab))

    def forward(self, ids):
        x = self.tokens(ids) + self.positions(torch.arange(ids.shape[1]))
        for block in self.blocks:
            x = x + block(x)
        return self.head(x)


def next_token_loss(model, ids):
    return F.cross_entropy(model(ids[:, :-1]).flatten(0, 1), ids[:, 1:].flatten())
