"""A small Llama-style decoder that computes several replicas at once, and its text.

The trained parameters of all replicas are one tensor of shape (replicas, parameters).
"""

import gzip
import math
import re
from collections.abc import Callable
from pathlib import Path

import torch
from torch import Tensor
from torch.nn import functional

VOCABULARY, WIDTH, HIDDEN, LAYERS, HEADS, CONTEXT, RANK = 128, 64, 192, 2, 2, 32, 8
VALIDATION_SAMPLES = 4096

Weights = dict[str, Tensor]
Losses = Callable[[Tensor, Tensor], Tensor]

MATRICES = {
    f"{layer}.{name}": shape
    for layer in range(LAYERS)
    for name, shape in {
        "qkv": (WIDTH, 3 * WIDTH),
        "out": (WIDTH, WIDTH),
        "gate": (WIDTH, HIDDEN),
        "up": (WIDTH, HIDDEN),
        "down": (HIDDEN, WIDTH),
    }.items()
}


def read_corpus(root: Path, name: str) -> tuple[Tensor, Tensor]:
    """Return disjoint training and validation samples from unpacked Debian packages."""
    if name == "dictionary":
        text = gzip.decompress((root / "usr/share/dictd/gcide.dict.dz").read_bytes())
        text = re.sub(rb"\[(1913 Webster|WordNet 1.5|PJC)\]", b"", text)
    else:
        sources = root / "usr/share/doc/python3.11/html/_sources"
        text = b" ".join(path.read_bytes() for path in sorted(sources.rglob("*.txt")))
    text = b" ".join(text.translate(None, bytes(range(VOCABULARY, 256))).split())
    tokens = torch.frombuffer(bytearray(text), dtype=torch.uint8)
    samples = tokens.unfold(0, CONTEXT + 1, CONTEXT + 1)
    samples = samples[torch.randperm(len(samples), generator=torch.Generator().manual_seed(0))]
    return samples[VALIDATION_SAMPLES:], samples[:VALIDATION_SAMPLES]


def new_model() -> Weights:
    shapes = {"embedding": (VOCABULARY, WIDTH), "head": (WIDTH, VOCABULARY), **MATRICES}
    weights = {name: torch.randn(shape) / math.sqrt(3 * WIDTH) for name, shape in shapes.items()}
    norms = [f"{layer}.norm{i}" for layer in range(LAYERS) for i in (1, 2)] + ["norm"]
    return weights | {name: torch.ones(1, WIDTH) for name in norms}


def new_adapter() -> tuple[Weights, Weights]:
    """Return the A and the B matrices, initialized as PEFT does; alpha equals the rank."""
    a, b = {}, {}
    for name, (inputs, outputs) in MATRICES.items():
        a[name + ".a"] = (2 * torch.rand(inputs, RANK) - 1) / math.sqrt(inputs)
        b[name + ".b"] = torch.zeros(RANK, outputs)
    return a, b


def flatten(weights: Weights) -> Tensor:
    return torch.cat([tensor.flatten() for tensor in weights.values()])


def unflatten(flat: Tensor, like: Weights) -> Weights:
    parts = flat.split([tensor.numel() for tensor in like.values()], dim=-1)
    return {name: part.unflatten(-1, like[name].shape) for name, part in zip(like, parts)}


_HALF = WIDTH // HEADS // 2
_ANGLES = torch.outer(torch.arange(CONTEXT), 10000.0 ** (-torch.arange(_HALF) / _HALF))
_ROTATION = torch.polar(torch.ones_like(_ANGLES), _ANGLES)[:, None, :]


def attend(qkv: Tensor) -> Tensor:
    """Causal attention with rotary position embeddings."""

    def rotate(x: Tensor) -> Tensor:
        pairs = torch.view_as_complex(x.unflatten(-1, (_HALF, 2)))
        return torch.view_as_real(pairs * _ROTATION).flatten(-2)

    q, k, v = qkv.view(-1, CONTEXT, 3, HEADS, 2 * _HALF).unbind(2)
    q, k, v = (x.transpose(1, 2) for x in (rotate(q), rotate(k), v))
    mixed = functional.scaled_dot_product_attention(q, k, v, is_causal=True)
    return mixed.transpose(1, 2).reshape(len(qkv), -1, WIDTH)


def replica_losses(weights: Weights, samples: Tensor) -> Tensor:
    """Return each replica's mean loss on samples of shape (replicas, batch, CONTEXT + 1).

    A trained weight has a leading axis of replicas, and a frozen weight has none.
    """

    def linear(x: Tensor, name: str) -> Tensor:
        matrix = weights[name]
        if name + ".a" in weights:
            return x @ matrix + x @ weights[name + ".a"] @ weights[name + ".b"]
        return x @ matrix

    def norm(x: Tensor, name: str) -> Tensor:
        return x * torch.rsqrt((x * x).sum(-1, keepdim=True) / WIDTH + 1e-5) * weights[name]

    replicas = len(samples)
    tokens, table = samples[..., :-1].flatten(1).long(), weights["embedding"]
    if table.dim() == 3:
        tokens = tokens + VOCABULARY * torch.arange(replicas)[:, None]
    x = table.reshape(-1, WIDTH).index_select(0, tokens.flatten()).view(replicas, -1, WIDTH)
    for layer in range(LAYERS):
        x = x + linear(attend(linear(norm(x, f"{layer}.norm1"), f"{layer}.qkv")), f"{layer}.out")
        h = norm(x, f"{layer}.norm2")
        h = functional.silu(linear(h, f"{layer}.gate")) * linear(h, f"{layer}.up")
        x = x + linear(h, f"{layer}.down")
    logits = linear(norm(x, "norm"), "head").flatten(0, 1)
    losses = functional.cross_entropy(logits, samples[..., 1:].flatten().long(), reduction="none")
    return losses.view(replicas, -1).mean(1)
