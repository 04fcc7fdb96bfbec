"""The rules for the layers of networks."""

from __future__ import annotations

from collections.abc import Callable
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import apply, binary, fill, pad, permute, real, shape_of, view
from .graph import Data, Graph, Operand, Shape, Unsupported, Value, require_rows, then
from .rules import rule

# No score competes with this, and every profile represents it exactly.
_HIDDEN_SCORE = -(2.0**30)
# The kernels of attention work on so many columns at once.
_MASK_COLUMNS = 8
_ONE_HOT_ELEMENTS_MAX = 1 << 24


@rule("linear")
def _linear(g: Graph, x: Operand, weight: Operand, bias: Operand | None, result: Shape) -> Value:
    return apply(g, "matmul", [x, weight, bias], [0, 1, 0], result)


def indices(g: Graph, data: Data, limit: int, what: str, ignored: int | None = None) -> Value:
    """A field of u32 that are below the limit. The index `ignored` becomes 0xffffffff."""

    def checked(ids: torch.Tensor) -> torch.Tensor:
        ids = ids.long()
        left_out = torch.zeros_like(ids, dtype=torch.bool) if ignored is None else ids == ignored
        good = left_out | ((ids >= 0) & (ids < limit))
        if not good.all() and ids.numel() % g.samples == 0:
            message = f"{what} is {ids[~good][0]}, but the model has only 0 to {limit - 1}"
            require_rows(good.reshape(g.samples, -1), message)
        return ids.masked_fill(left_out, 0xFFFFFFFF)

    return g.once((data, limit, ignored), lambda: algebra.field(g, data.then(checked)))


def _constant_rows(g: Graph, table: Value, ids: torch.Tensor) -> Value:
    """Constant indices mostly count positions, and then they are a slice of the table."""
    flat, (count, width) = ids.flatten().long(), table.shape
    first = int(flat[0])
    if torch.equal(flat, torch.arange(first, first + len(flat))):
        rows = algebra.narrow(g, table, 0, first, len(flat))
    elif len(flat) * count <= _ONE_HOT_ELEMENTS_MAX:
        rows = algebra.contract(g, table, 0, torch.nn.functional.one_hot(flat, count).float())
    else:
        raise Unsupported("with many constant indices")
    return view(g, rows, [*ids.shape, width])


@rule("embedding")
def _embedding(g: Graph, table: Operand, padding_idx: int, result: Shape, **rest: Any) -> Value:
    ids = rest["indices"]
    if isinstance(ids, Value):
        raise Unsupported("with indices that depend on the weights")
    if rest["scale_grad_by_freq"] or rest["sparse"]:
        raise Unsupported("with scale_grad_by_freq or sparse")
    if not isinstance(ids, Data):
        if (ids == padding_idx).any():
            raise Unsupported("with a constant index that is its padding_idx")
        rows = _constant_rows(g, real(g, table), algebra.without_repeats(ids))
        return algebra.broadcast(g, rows, result)
    field = indices(g, ids, shape_of(table)[0], "an index of an embedding")
    y = apply(g, "embedding", [table, field], [], result)
    if padding_idx < 0 or not y.node.trained:
        return y
    return apply(g, "padding", [y, field], [padding_idx, 0], result)


def _dropout(g: Graph, x: Operand, p: float) -> Value:
    if p == 1:
        raise Unsupported("with p=1")
    y = algebra.unary(g, "dropout", x, [float(p)])
    y.node.note = "Dropout draws other random numbers than PyTorch does."
    return y


@rule("dropout")
def _element_dropout(g: Graph, x: Operand, p: float, train: bool) -> Operand:
    return _dropout(g, x, p) if train and p else x


@rule("feature_dropout")
def _channel_dropout(g: Graph, x: Operand, p: float, train: bool, result: Shape) -> Operand:
    ones = fill(g, 1, [*result[:2], *[1] * len(result[2:])])
    return binary(g, "mul", x, _dropout(g, ones, p)) if train and p else x


@rule("bernoulli")
def _bernoulli(g: Graph, _x: Operand, result: Shape, p: Operand | None = None) -> Value:
    """This is how timm and torchvision drop a residual branch."""
    if not isinstance(p, float):
        raise Unsupported("with a tensor of probabilities")
    return algebra.scale(g, _dropout(g, fill(g, 1, result), 1 - p), p)


def _norm(
    g: Graph, x: Operand, size: int, weight: Operand, bias: Operand | None, eps: float
) -> Value:
    """Normalizes rows of this size. Without a bias it is an RMS norm."""
    value = real(g, x)
    rows = value if value.shape[-1] == size else view(g, value, [prod(value.shape) // size, size])
    given = [each for each in (weight, bias) if each is not None]
    vectors = [
        algebra.broadcast(g, view(g, real(g, v), [prod(shape_of(v))]), [size]) for v in given
    ]
    op = "rmsnorm" if bias is None else "layernorm"
    return view(g, apply(g, op, [rows, *vectors], [float(eps)], rows.shape), value.shape)


def _or(x: Operand | None, default: float) -> Operand:
    return default if x is None else x


@rule("layer_norm")
def _layer_norm(
    g: Graph, x: Operand, normalized_shape: Shape, weight: Any, bias: Any, eps: float
) -> Value:
    return _norm(g, x, prod(normalized_shape), _or(weight, 1), _or(bias, 0), eps)


@rule("rms_norm")
def _rms_norm(
    g: Graph, x: Operand, normalized_shape: Shape, weight: Any, eps: float | None
) -> Value:
    eps = torch.finfo(torch.float32).eps if eps is None else eps
    return _norm(g, x, prod(normalized_shape), _or(weight, 1), None, eps)


@rule("linalg_vector_norm")
def _length(g: Graph, x: Operand, dim: Shape | None, keepdim: bool, result: Shape) -> Value:
    """A length is the product of a vector with its direction, which an RMS norm gives."""
    shape = shape_of(x)
    if dim is None or list(dim) not in ([-1], [len(shape) - 1]):
        raise Unsupported("over other dimensions than the last")
    direction = _norm(g, x, shape[-1], shape[-1] ** -0.5, None, 1e-24)
    return view(g, algebra.total(g, binary(g, "mul", x, direction), [-1]), result)


def _per_channel(g: Graph, x: Operand, factor: Operand | None, shift: Operand | None) -> Value:
    y = real(g, x)
    shape = [y.shape[1], *[1] * len(y.shape[2:])]
    for op, vector in (("mul", factor), ("add", shift)):
        if vector is not None:
            y = binary(g, op, y, view(g, real(g, vector), shape))
    return y


@rule("group_norm")
def _group_norm(g: Graph, x: Operand, num_groups: int, weight: Any, bias: Any, eps: float) -> Value:
    shape = shape_of(x)
    size = prod(shape[1:]) // num_groups
    groups = view(g, real(g, x), [shape[0], num_groups, size])
    return _per_channel(g, view(g, _norm(g, groups, size, 1, 0, eps), shape), weight, bias)


@rule("batch_norm")
def _batch_norm(g: Graph, x: Operand, weight: Any, bias: Any, eps: float, **rest: Any) -> Value:
    if rest["training"]:
        raise Unsupported("with the statistics of the batch")
    factor = binary(
        g, "mul", _or(weight, 1), then(rest["running_var"], lambda v: (v + eps).rsqrt())
    )
    shift = binary(g, "sub", _or(bias, 0), binary(g, "mul", factor, rest["running_mean"]))
    y = _per_channel(g, x, factor, shift)
    y.node.note = "Batch norm uses its running statistics, as in eval mode, and they do not change."
    return y


def _pair(sizes: Shape) -> list[int]:
    """ATen lets one number stand for both sides."""
    return [sizes[0], sizes[-1]]


@rule("conv2d")
def _conv2d(
    g: Graph, x: Operand, weight: Any, bias: Any, stride: Shape, padding: Any, result: Shape
) -> Value:
    kernel = shape_of(weight)[2:]
    if len(result) != 4:
        raise Unsupported("without a batch dimension")
    if padding == "same" and not all(side % 2 for side in kernel):
        raise Unsupported('with padding="same" and a kernel of even size')
    if isinstance(padding, str):
        padding = [side // 2 if padding == "same" else 0 for side in kernel]
    return apply(g, "conv2d", [x, weight, bias], _pair(stride) + _pair(padding), result)


@rule("conv1d")
def _conv1d(
    g: Graph, x: Operand, weight: Any, bias: Any, stride: Shape, padding: Any, result: Shape
) -> Value:
    def flat(shape: Shape) -> list[int]:
        return [*shape[:-1], 1, shape[-1]]

    image, kernel = (view(g, real(g, each), flat(shape_of(each))) for each in (x, weight))
    padding = padding if isinstance(padding, str) else [0, *padding]
    return view(g, _conv2d(g, image, kernel, bias, [1, *stride], padding, flat(result)), result)


@rule("max_pool2d")
def _max_pool2d(
    g: Graph, x: Operand, kernel_size: Shape, stride: Shape, padding: Shape, result: Shape
) -> Value:
    y = real(g, x)
    for axis in (-1, -2):
        border = _pair(padding)[axis]
        y = pad(g, y, axis, border, border, torch.finfo(torch.float32).min)
    return apply(g, "max_pool2d", [y], _pair(kernel_size) + _pair(stride or kernel_size), result)


@rule("adaptive_avg_pool2d avg_pool2d upsample_nearest2d upsample_bilinear2d upsample_bicubic2d")
@rule("_upsample_bilinear2d_aa _upsample_bicubic2d_aa _upsample_nearest_exact2d")
def _resample(
    g: Graph, x: Operand, result: Shape, call: Callable[..., torch.Tensor], **_: Any
) -> Value:
    """These are a constant matrix along each side. PyTorch shows it on images of one line each."""
    y = real(g, x)
    if len(result) != 4:
        raise Unsupported("without a batch dimension")
    height, width = y.shape[2:]
    rows = call(torch.eye(height).view(height, 1, height, 1).repeat(1, 1, 1, width))[:, 0, :, 0].T
    cols = call(torch.eye(width).view(width, 1, 1, width).repeat(1, 1, height, 1))[:, 0, 0, :].T
    if list(result[2:]) == [1, 1] and (rows == rows[0, 0]).all() and (cols == cols[0, 0]).all():
        return algebra.scale(g, algebra.total(g, y, [2, 3]), float(rows[0, 0]) / width)
    # Each matrix includes the sum of the other's first row, which padding can make less than 1.
    return algebra.contract(g, algebra.contract(g, y, 3, cols / cols[0].sum()), 2, rows)


def _hidden(mask: torch.Tensor, samples: int, length: int) -> torch.Tensor:
    """Says for each sample, head, query and key whether the mask hides the key."""
    hidden = ~mask if mask.dtype == torch.bool else mask <= -1e4
    if mask.is_floating_point() and mask[~hidden].any():
        raise Unsupported("with a mask that adds a bias")
    return hidden.expand(torch.broadcast_shapes(hidden.shape, [samples, 1, length, length]))


def _fits(hidden: torch.Tensor, causal: bool) -> torch.Tensor:
    """Says where the mask is what the padding of the last query, and perhaps causality, make it."""
    later = torch.ones(hidden.shape[2:], dtype=torch.bool).triu(1) & causal
    return (hidden == hidden[:, :1, -1:] | later) & ~hidden.all(-1, keepdim=True)


def _padding(g: Graph, mask: Operand, samples: int, length: int) -> tuple[Value | None, bool]:
    """Splits a mask into a score for each key of each sample, and whether it is causal."""
    hidden = then(mask, lambda m: _hidden(m, samples, length))
    example = hidden.example if isinstance(hidden, Data) else hidden
    causal = length > 1 and bool(example[:, :, 0, 1:].all() and not _fits(example, False).all())

    def keys(each: torch.Tensor) -> torch.Tensor:
        if isinstance(hidden, Data):
            message = "the attention mask must hide only padding, and leave each query a key"
            require_rows(_fits(each, causal).reshape(g.samples, -1), message)
        return each[:, 0, -1]

    if not (_fits(example, causal) | example.all(-1, keepdim=True)).all():
        raise Unsupported("with a mask that hides more than padding and later tokens")
    if not isinstance(hidden, Data) and not keys(example).any():
        return None, causal
    return algebra.scale(g, then(hidden, keys), _HIDDEN_SCORE), causal


@rule("scaled_dot_product_attention")
def _attention(g: Graph, query: Operand, key: Operand, value: Operand, **rest: Any) -> Value:
    """Padding is hidden by further columns in each head: ones in q, and the key's score in k."""
    if len(shape_of(query)) != 4:
        raise Unsupported("without dimensions for the batch and the heads")
    (samples, heads, length, size), groups = shape_of(query), shape_of(key)[1]
    if not shape_of(key) == shape_of(value) == [samples, groups, length, size]:
        raise Unsupported("with keys or values of another shape than the queries")
    mask, scores, causal = rest["attn_mask"], None, False
    if mask is not None:
        known = mask if isinstance(mask, (Data, Value)) else id(mask)
        scores, causal, _ = g.once(
            (known, length), lambda: (*_padding(g, mask, samples, length), mask)
        )
    q, k, v = (permute(real(g, x), [0, 2, 1, 3]) for x in (query, key, value))
    if scores is not None:
        scores.node.note = f"Every row is padded to {length} tokens, which all cost time."
        shape = [samples, length, groups, _MASK_COLUMNS]
        k = algebra.concat(
            g, [k, algebra.broadcast(g, view(g, scores, [*shape[:2], 1, 1]), shape)], 3
        )
        q, v = pad(g, q, 3, 0, _MASK_COLUMNS, 1), pad(g, v, 3, 0, _MASK_COLUMNS, 0)
    rows = [view(g, x, [samples, length, prod(x.shape[2:])]) for x in (q, k, v)]
    factor = size**-0.5 if rest["scale"] is None else float(rest["scale"])
    attrs = [heads, groups, int(causal or rest["is_causal"]), factor]
    y = apply(g, "attention", rows, attrs, rows[0].shape)
    if rest["dropout_p"]:
        y.node.note = "The dropout of attention weights is left out."
    return permute(algebra.narrow(g, view(g, y, q.shape), 3, 0, size), [0, 2, 1, 3])
