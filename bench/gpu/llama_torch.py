"""A Llama with random weights in plain PyTorch, made to be fast: its blocks are compiled, the
projections of one input share a matmul, and attention is cuDNN's where that exists."""

from typing import Any

import torch
from torch import nn
from torch.nn import functional
from torch.nn.attention import SDPBackend, sdpa_kernel

ATTENTIONS = [SDPBackend.CUDNN_ATTENTION, SDPBackend.FLASH_ATTENTION, SDPBackend.MATH]


def weight_make(rank: int, *shape: int) -> Any:
    """Beside an adapter, a weight is frozen in bf16. Otherwise it is trained in f32."""
    values = torch.randn(shape, dtype=torch.bfloat16 if rank else torch.float32) * 0.02
    return nn.Parameter(values, requires_grad=rank == 0)


class Projections(nn.Module):  # type: ignore[misc]
    def __init__(self, rank: int, width: int, *widths: int) -> None:
        super().__init__()
        self.rank, self.widths = rank, widths
        self.weight = weight_make(rank, sum(widths), width)
        if rank:
            self.down = weight_make(0, rank * len(widths), width)
            self.ups = nn.ParameterList(torch.zeros(each, rank) for each in widths)

    def forward(self, x: Any) -> Any:
        if not self.rank:
            return functional.linear(x, self.weight).split(self.widths, 1)
        adapted = functional.linear(2 * functional.linear(x, self.down), torch.block_diag(*self.ups))
        return torch.addmm(adapted, x, self.weight.T).split(self.widths, 1)


class Block(nn.Module):  # type: ignore[misc]
    def __init__(self, rank: int, width: int, mlp: int, keys: int) -> None:
        super().__init__()
        self.norms = nn.ParameterList(weight_make(rank, width) for _ in range(2))
        self.inward = Projections(rank, width, width, keys, keys)
        self.outward = Projections(rank, width, width)
        self.widening = Projections(rank, width, mlp, mlp)
        self.narrowing = Projections(rank, mlp, width)

    def forward(self, x: Any, cos: Any, sin: Any) -> Any:
        def rotated(heads: Any) -> Any:
            low, high = heads.chunk(2, 3)
            return torch.cat([low * cos - high * sin, high * cos + low * sin], 3)

        seq, dims = cos.shape[0], 2 * cos.shape[1]
        projected = self.inward(functional.rms_norm(x, x.shape[1:], self.norms[0]))
        q, k, v = (p.unflatten(0, (-1, seq)).unflatten(2, (-1, dims)).transpose(1, 2) for p in projected)
        mixed = functional.scaled_dot_product_attention(
            rotated(q), rotated(k), v, is_causal=True, enable_gqa=True
        )
        x = x + self.outward(mixed.transpose(1, 2).reshape(x.shape))[0]
        gate, up = self.widening(functional.rms_norm(x, x.shape[1:], self.norms[1]))
        return x + self.narrowing(functional.silu(gate) * up)[0]


class Llama(nn.Module):  # type: ignore[misc]
    """`shape` is one of scripts/seeded_model.py, and a `rank` of 0 trains all weights."""

    def __init__(self, shape: tuple[int, ...], seq: int, rank: int) -> None:
        super().__init__()
        width, mlp, layers, heads, kv_heads, vocab, tied = shape
        dims = width // heads
        self.table, self.norm = weight_make(rank, vocab, width), weight_make(rank, width)
        self.head = self.table if tied else weight_make(rank, vocab, width)
        blocks = (Block(rank, width, mlp, dims * kv_heads) for _ in range(layers))
        self.blocks = nn.ModuleList(torch.compile(block) for block in blocks)
        self.loss = torch.compile(self.loss_of)
        angles = torch.arange(seq)[:, None] / 5e5 ** (torch.arange(dims // 2) * 2 / dims)
        self.cos, self.sin = angles.cos().bfloat16(), angles.sin().bfloat16()

    def loss_of(self, x: Any, targets: Any) -> Any:
        logits = functional.linear(functional.rms_norm(x, x.shape[1:], self.norm), self.head)
        return functional.cross_entropy(logits, targets)

    def forward(self, ids: Any) -> Any:
        # Since the first block's input has a gradient too, all blocks share one compilation.
        x = functional.embedding(ids.flatten(), self.table).requires_grad_()
        with sdpa_kernel(ATTENTIONS, set_priority=True):
            for block in self.blocks:
                x = block(x, self.cos, self.sin)
        return self.loss(x, ids.roll(-1, 1).flatten())
