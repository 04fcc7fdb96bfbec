"""Translates scaled_dot_product_attention. Hand-written attention needs no rule of its own."""

from __future__ import annotations

from collections.abc import Callable
from math import prod
from typing import Any

import torch

from . import algebra, padding
from .algebra import apply, binary, pad, permute, real, resized, scale, view
from .draws import dropout
from .functions import is_bool, softmax
from .graph import Data, Graph, Operand, Value, constant_of, require_rows, then
from .rules import matmul, rule
from .sizes import Shape, varies

# This is added to a masked key's score. It outweighs any real score, and is exact in every numeric
# profile.
_HIDDEN_SCORE = -(2.0**30)
# The padding mask adds this many columns to each head, since the attention kernels process that
# many at once.
_MASK_COLUMNS = 8


def _hidden(mask: torch.Tensor, length: int) -> torch.Tensor:
    """Returns a bool tensor (sample, head, query, key) that is true where the key is masked."""
    hidden = ~mask if mask.dtype == torch.bool else mask <= -1e4
    return hidden.expand(torch.broadcast_shapes(hidden.shape, [1, 1, length, length]))


def _only_hides(mask: torch.Tensor) -> torch.Tensor:
    """Returns true for each mask element that only keeps or hides a key, and adds no other bias."""
    return (mask == 0) | (mask <= -1e4) | (mask.dtype == torch.bool)


def _fits(hidden: torch.Tensor, causal: bool) -> torch.Tensor:
    """Returns true where the mask is plain key padding, plus a causal mask if `causal` is set.

    The padding is read from the last query's row. A query with no visible key gives false.
    """
    later = torch.ones(hidden.shape[2:], dtype=torch.bool).triu(1) & causal
    return (hidden == hidden[:, :1, -1:] | later) & ~hidden.all(-1, keepdim=True)


def _padding(g: Graph, mask: Operand, length: int) -> tuple[Any, bool] | None:
    """Splits a mask into the keys that it hides in each sample, if any, and whether it is causal.

    It returns None for a mask that does more than hide padding and later tokens.
    """
    fixed = constant_of(mask)
    by_rows = isinstance(mask, Data) and mask.reads_rows and mask.is_per_sample
    given = mask.example if isinstance(mask, Data) and by_rows else fixed
    if given is None or not _only_hides(given).all():
        return None
    example = _hidden(given, length)
    causal = length > 1 and bool(example[:, :, 0, 1:].all() and not _fits(example, False).all())
    if not _fits(example, causal).all():
        return None

    def keys(each: torch.Tensor) -> torch.Tensor:
        hidden = _hidden(each, length)
        message = "the attention mask must hide only padding, and leave each query a key"
        require_rows(_fits(hidden, causal) & _only_hides(each), message)
        return hidden[:, 0, -1]

    if fixed is not None:
        return keys(fixed) if keys(fixed).any() else None, causal
    return then(mask, keys, [[1, 1, 1, 1, *algebra.shape_of(mask)][-4], length]), causal


def _once(g: Graph, function: Callable[..., Any], mask: Operand, *sizes: int) -> Any:
    """Caches `function`'s result for a mask, so that all layers share it.

    The cache keeps a reference to the mask, so that Python cannot reuse the id in the cache key.
    """
    return g.once((function, id(mask), sizes), lambda: (function(g, mask, *sizes), mask))[0]


def _with_mask_columns(g: Graph, qkv: list[Value], hidden: Operand) -> list[Value]:
    """Gives each head more columns: ones in q, and in k a score that hides the key or not."""
    q, k, v = qkv
    scores = scale(g, hidden, _HIDDEN_SCORE)
    scores.node.note = f"Every row is padded to {q.shape[1]} tokens, which all cost time."
    column = view(g, scores, [*scores.shape, 1, 1])
    k = algebra.concat(g, [k, algebra.broadcast(g, column, [*k.shape[:3], _MASK_COLUMNS])], 3)
    return [pad(g, q, 3, 0, _MASK_COLUMNS, 1), k, pad(g, v, 3, 0, _MASK_COLUMNS, 0)]


def _fused(g: Graph, qkv: list[Value], hidden: Any, causal: bool, factor: float, p: float) -> Value:
    """Builds attention from the fused operation, which can hide only the keys before a first one.

    If the loss does not read padded positions, the padding is turned to the front, or is hidden by
    the causal mask anyway. Otherwise the queries there must be right too, and the heads grow.
    """
    qkv = [permute(x, [0, 2, 1, 3]) for x in qkv]
    (samples, length, heads, size), groups = qkv[0].shape, qkv[1].shape[2]
    skips = padding.can_skip(g, hidden)
    if hidden is not None and not skips:
        qkv = _with_mask_columns(g, qkv, hidden)
    rows = [view(g, x, [samples, length, prod(x.shape[2:])]) for x in qkv]
    turn = (
        g.once((hidden, "turn"), lambda: padding.Turn(g, hidden)) if skips and not causal else None
    )
    if turn is not None:
        rows = [*(turn.to_front(x) for x in rows), turn.first_keys]
    y = apply(g, "attention", rows, [heads, groups, int(causal), factor], rows[0].shape)
    if p:
        y.node.note = "The dropout of attention weights is left out."
    if skips:
        y = padding.watched(g, y if turn is None else turn.back(y), real(g, hidden))
    return permute(algebra.narrow(g, view(g, y, qkv[0].shape), 3, 0, size), [0, 2, 1, 3])


def _bias(g: Graph, mask: Operand) -> tuple[Operand, Operand]:
    """Returns the bias that a mask adds to the scores, and whether each query has a visible key."""
    if is_bool(mask):
        small = algebra.compact(g, mask)
        has_key = binary(g, "gt", algebra.total(g, small, [-1]), 0)
        return scale(g, binary(g, "sub", small, 1), algebra.INFINITY), has_key
    if isinstance(mask, Value):
        return mask, 1
    # A mask with the least f32 hides no row: PyTorch then weights all keys equally.
    shape = [*algebra.shape_of(mask)[:-1], 1]
    return mask, then(mask, lambda m: (m > -torch.inf).any(-1, keepdim=True), shape)


def _unfused(
    g: Graph, qkv: list[Value], bias: Operand | None, factor: float, p: float, result: Shape
) -> Value:
    """Builds attention from matmuls and a softmax.

    Unlike the fused `attention` operation, this stores a weight for every pair of query and key.
    """
    q, k, v = qkv
    if len(k.shape) > 2 and 1 < k.shape[-3] < q.shape[-3]:
        k, v = (algebra.repeat_each(g, x, -3, q.shape[-3] // x.shape[-3]) for x in (k, v))
    keys = permute(algebra.plain(g, k), [*range(len(k.shape) - 2), -1, -2])
    scores = matmul(g, scale(g, q, factor), [*result[:-1], k.shape[-2]], keys)
    weights = softmax(g, scores if bias is None else binary(g, "add", scores, bias), -1)
    return matmul(g, dropout(g, weights, p) if p else weights, result, v)


@rule("scaled_dot_product_attention")
def _attention(
    g: Graph, query: Operand, key: Operand, value: Operand, result: Shape, **rest: Any
) -> Value:
    q, k, v = qkv = [real(g, x) for x in (query, key, value)]
    mask, causal, p = rest["attn_mask"], rest["is_causal"], rest["dropout_p"]
    factor = q.shape[-1] ** -0.5 if rest["scale"] is None else float(rest["scale"])
    is_usual = len(q.shape) == len(k.shape) == 4 and not varies(q.shape[1:])
    if is_usual and k.shape == v.shape == resized(q.shape, 1, k.shape[1]):
        split = (None, False) if mask is None else _once(g, _padding, mask, q.shape[2])
        if split is not None and k.shape[1] <= q.shape[1]:
            return _fused(g, qkv, split[0], causal or split[1], factor, p)
    bias, has_key = (None, 1) if mask is None else _once(g, _bias, mask)
    if causal:
        later = torch.full([int(q.shape[-2]), int(k.shape[-2])], -torch.inf).triu(1)
        bias = later if bias is None else binary(g, "add", bias, later)
    # PyTorch outputs zeros for a query whose keys are all masked, such as a padding token with no
    # real token in its sliding window.
    return binary(g, "mul", _unfused(g, qkv, bias, factor, p, result), has_key)
