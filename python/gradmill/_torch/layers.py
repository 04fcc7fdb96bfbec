"""Rules that translate PyTorch's layers: linear, embedding, norms, convolution and attention."""

from __future__ import annotations

from collections.abc import Callable
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import apply, binary, fill, pad, permute, real, shape_of, view
from .graph import Data, Graph, Operand, Shape, Unsupported, Value, require_rows, then
from .rules import rule, take


@rule("linear")
def _linear(g: Graph, x: Operand, weight: Operand, bias: Operand | None, result: Shape) -> Value:
    return apply(g, "matmul", [x, weight, bias], [0, 1, 0], result)


def indices(g: Graph, data: Data, limit: int, what: str, ignored: int | None = None) -> Value:
    """Stores indices as u32, checking that they are below `limit`. `ignored` becomes 0xffffffff."""

    def checked(ids: torch.Tensor) -> torch.Tensor:
        ids = ids.long()
        left_out = torch.zeros_like(ids, dtype=torch.bool) if ignored is None else ids == ignored
        good = left_out | ((ids >= 0) & (ids < limit))
        if not good.all() and ids.numel() % g.samples == 0:
            message = f"{what} is {ids[~good][0]}, but the model has only 0 to {limit - 1}"
            require_rows(good.reshape(g.samples, -1), message)
        return ids.masked_fill(left_out, 0xFFFFFFFF)

    stored = data.converted(checked, limit=limit, ignored=ignored)
    return g.once((data, limit, ignored), lambda: algebra.field(g, stored))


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
        return take(g, table, 0, ids, result)
    field = indices(g, ids, shape_of(table)[0], "an index of an embedding")
    y = apply(g, "embedding", [table, field], [], result)
    if padding_idx < 0 or not y.node.trained:
        return y
    return apply(g, "padding", [y, field], [padding_idx, 0], result)


def dropout(g: Graph, x: Operand, p: float) -> Value:
    if p == 1:
        raise Unsupported("with p=1")
    y = algebra.unary(g, "dropout", x, [float(p)])
    y.node.note = "Dropout draws other random numbers than PyTorch does."
    return y


@rule("dropout")
def _element_dropout(g: Graph, x: Operand, p: float, train: bool) -> Operand:
    return dropout(g, x, p) if train and p else x


@rule("feature_dropout")
def _channel_dropout(g: Graph, x: Operand, p: float, train: bool, result: Shape) -> Operand:
    ones = fill(g, 1, [*result[:2], *[1] * len(result[2:])])
    return binary(g, "mul", x, dropout(g, ones, p)) if train and p else x


@rule("bernoulli")
def _bernoulli(g: Graph, _x: Operand, result: Shape, p: Operand | None = None) -> Value:
    """Translates bernoulli as dropout. timm and torchvision use it to drop residual branches."""
    if not isinstance(p, float):
        raise Unsupported("with a tensor of probabilities")
    return algebra.scale(g, dropout(g, fill(g, 1, result), 1 - p), p)


def _norm(
    g: Graph, x: Operand, size: int, weight: Operand, bias: Operand | None, eps: float
) -> Value:
    """Normalizes rows of `size` elements: an RMS norm if `bias` is None, and else a layer norm."""
    value = real(g, x)
    rows = value if value.shape[-1] == size else view(g, value, [prod(value.shape) // size, size])
    given = [each for each in (weight, bias) if each is not None]
    vectors = [
        algebra.broadcast(g, view(g, real(g, v), [prod(shape_of(v))]), [size]) for v in given
    ]
    op = "rmsnorm" if bias is None else "layernorm"
    return view(g, apply(g, op, [rows, *vectors], [float(eps)], rows.shape), value.shape)


def _or_default(x: Operand | None, default: float) -> Operand:
    return default if x is None else x


@rule("layer_norm")
def _layer_norm(
    g: Graph, x: Operand, normalized_shape: Shape, weight: Any, bias: Any, eps: float
) -> Value:
    return _norm(g, x, prod(normalized_shape), _or_default(weight, 1), _or_default(bias, 0), eps)


@rule("rms_norm")
def _rms_norm(
    g: Graph, x: Operand, normalized_shape: Shape, weight: Any, eps: float | None
) -> Value:
    eps = torch.finfo(torch.float32).eps if eps is None else eps
    return _norm(g, x, prod(normalized_shape), _or_default(weight, 1), None, eps)


def direction(g: Graph, x: Value, axis: int, eps: float) -> Value:
    """Normalizes the vectors along an axis to unit length, unless shorter than about eps."""
    size = x.shape[axis]
    return algebra.along(g, x, axis, lambda y: _norm(g, y, size, size**-0.5, None, eps**2 / size))


@rule("linalg_vector_norm")
def _vector_norm(g: Graph, x: Operand, dim: Shape | None, keepdim: bool, result: Shape) -> Value:
    """Computes a vector's L2 norm as its dot product with its unit vector, from an RMS norm."""
    if dim is None or len(dim) != 1:
        raise Unsupported("over several dimensions")
    products = binary(g, "mul", direction(g, real(g, x), dim[0], 1e-12), x)
    return view(g, algebra.total(g, products, dim), result)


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
        g, "mul", _or_default(weight, 1), then(rest["running_var"], lambda v: (v + eps).rsqrt())
    )
    shift = binary(g, "sub", _or_default(bias, 0), binary(g, "mul", factor, rest["running_mean"]))
    y = _per_channel(g, x, factor, shift)
    y.node.note = "Batch norm uses its running statistics, as in eval mode, and they do not change."
    return y


@rule("instance_norm")
def _instance_norm(g: Graph, x: Operand, weight: Any, bias: Any, eps: float, **rest: Any) -> Value:
    if rest["use_input_stats"]:
        return _group_norm(g, x, shape_of(x)[1], weight, bias, eps)
    return _batch_norm(g, x, weight, bias, eps, training=False, **rest)


@rule("prelu")
def _prelu(g: Graph, x: Operand, weight: Operand) -> Value:
    positive = algebra.unary(g, "relu", x)
    slopes = view(g, real(g, weight), [prod(shape_of(weight)), *[1] * len(positive.shape[2:])])
    return binary(g, "add", positive, binary(g, "mul", binary(g, "sub", x, positive), slopes))


def _height_and_width(sizes: Shape) -> list[int]:
    """Expands sizes to [height, width], since ATen lets one number stand for both."""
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
    return apply(
        g,
        "conv2d",
        [x, weight, bias],
        _height_and_width(stride) + _height_and_width(padding),
        result,
    )


@rule("conv1d")
def _conv1d(
    g: Graph, x: Operand, weight: Any, bias: Any, stride: Shape, padding: Any, result: Shape
) -> Value:
    def flat(shape: Shape) -> list[int]:
        return [*shape[:-1], 1, shape[-1]]

    image, kernel = (view(g, real(g, each), flat(shape_of(each))) for each in (x, weight))
    padding = padding if isinstance(padding, str) else [0, *padding]
    return view(g, _conv2d(g, image, kernel, bias, [1, *stride], padding, flat(result)), result)


@rule("conv_transpose2d")
def _conv_transpose2d(
    g: Graph,
    x: Operand,
    weight: Any,
    bias: Any,
    stride: Shape,
    padding: Shape,
    output_padding: Shape,
    result: Shape,
) -> Value:
    """Translates a transposed convolution into an ordinary one, followed by a pixel shuffle.

    Each output position within a stride uses its own kernel taps, so it gets its own channel.
    """
    if len(result) != 4:
        raise Unsupported("without a batch dimension")
    (samples, inputs, *sides), outputs, steps = shape_of(x), result[1], _height_and_width(stride)
    w = real(g, weight)
    taps = [-(-side // step) for side, step in zip(w.shape[2:], steps)]
    for at in (0, 1):
        w = pad(g, w, 2 + at, 0, taps[at] * steps[at] - w.shape[2 + at], 0)
    w = view(g, w, [inputs, outputs, taps[0], steps[0], taps[1], steps[1]])
    for axis in (2, 4):
        w = algebra.gather(g, w, axis, range(w.shape[axis])[::-1])
    w = view(g, permute(w, [1, 3, 5, 0, 2, 4]), [outputs * prod(steps), inputs, *taps])
    sides = [side + count - 1 for side, count in zip(sides, taps)]
    attrs = [1, 1, taps[0] - 1, taps[1] - 1]
    y = apply(g, "conv2d", [x, w], attrs, [samples, w.shape[0], *sides])
    y = permute(view(g, y, [samples, outputs, *steps, *sides]), [0, 1, 4, 2, 5, 3])
    y = view(g, y, [samples, outputs, sides[0] * steps[0], sides[1] * steps[1]])
    for axis, border in zip((2, 3), _height_and_width(padding)):
        y = pad(g, y, axis, -border, result[axis] + border - y.shape[axis], 0)
    return _per_channel(g, y, None, bias)


@rule("max_pool2d")
def _max_pool2d(
    g: Graph, x: Operand, kernel_size: Shape, stride: Shape, padding: Shape, result: Shape
) -> Value:
    y = real(g, x)
    for axis in (-1, -2):
        border = _height_and_width(padding)[axis]
        y = pad(g, y, axis, border, border, torch.finfo(torch.float32).min)
    return apply(
        g,
        "max_pool2d",
        [y],
        _height_and_width(kernel_size) + _height_and_width(stride or kernel_size),
        result,
    )


def _resampled(g: Graph, x: Value, axis: int, matrix: torch.Tensor) -> Value:
    """Resamples one axis of x with a constant matrix (new size, old size).

    A matrix that only repeats or averages elements is applied without a matmul, which bf16 would
    round.
    """
    new, old = matrix.shape
    ratio = max(new, old) // min(new, old)
    blocks = torch.eye(min(new, old)).repeat_interleave(ratio, 0)
    if new >= old and matrix.equal(blocks):
        return algebra.repeat_each(g, x, axis, ratio)
    if old == new * ratio and torch.allclose(matrix * ratio, blocks.T):
        groups = view(g, x, [*x.shape[:axis], new, ratio, *x.shape[axis + 1 :]])
        return view(g, algebra.mean(g, groups, [axis + 1]), algebra.resized(x.shape, axis, new))
    return algebra.contract(g, x, axis, matrix)


@rule("adaptive_avg_pool2d avg_pool2d upsample_nearest2d upsample_bilinear2d upsample_bicubic2d")
@rule("_upsample_bilinear2d_aa _upsample_bicubic2d_aa _upsample_nearest_exact2d")
def _resample(
    g: Graph, x: Operand, result: Shape, call: Callable[..., torch.Tensor], **_: Any
) -> Value:
    """Translates pooling and resizing as a constant matrix for each image axis.

    The matrices are found by running PyTorch's operation on images that have a single line of ones.
    """
    y = real(g, x)
    if len(result) != 4:
        raise Unsupported("without a batch dimension")
    height, width = y.shape[2:]
    rows = call(torch.eye(height).view(height, 1, height, 1).repeat(1, 1, 1, width))[:, 0, :, 0].T
    cols = call(torch.eye(width).view(width, 1, 1, width).repeat(1, 1, height, 1))[:, 0, 0, :].T
    if list(result[2:]) == [1, 1] and (rows == rows[0, 0]).all() and (cols == cols[0, 0]).all():
        return algebra.scale(g, algebra.total(g, y, [2, 3]), float(rows[0, 0]) / width)
    # Each probed matrix is scaled by the sum of the other's first row, which padding can make less
    # than 1, so divide that out.
    return _resampled(g, _resampled(g, y, 3, cols / cols[0].sum()), 2, rows)
