"""Rules that translate convolution, pooling and resizing.

Their operations take images with the channels last. A result is a permuted view, and all other
rules keep that layout, so a network transposes only at its ends.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import apply, permute, real, shape_of, view
from .graph import Graph, Operand, Value
from .layers import linear, per_channel
from .rules import rule
from .sizes import Shape, Unsupported

_PROBE_ELEMENTS = 1 << 22


def _lifted(shape: Shape) -> list[Any]:
    """Gives a shape of sequences a height of 1."""
    return list(shape) if len(shape) == 4 else [*shape[:2], 1, shape[2]]


def _sides(sizes: Sequence[int], result: Shape, neutral: int) -> list[int]:
    """Returns [height, width]. ATen lets one number stand for both."""
    return [sizes[0] if len(result) == 4 else neutral, sizes[-1]]


def _windowed(
    g: Graph, op: str, x: Operand, others: Sequence[Any], attrs: Sequence[int], result: Shape
) -> Value:
    image = permute(view(g, real(g, x), _lifted(shape_of(x))), [0, 2, 3, 1])
    if op == "matmul":
        y = linear(g, image, *others)
    else:
        y = apply(g, op, [image, *others], attrs, [_lifted(result)[axis] for axis in (0, 2, 3, 1)])
    return view(g, permute(y, [0, 3, 1, 2]), result)


def _attributes(weight: Operand, result: Shape, rest: dict[str, Any]) -> list[int]:
    if len(result) != len(shape_of(weight)):
        raise Unsupported("without a batch dimension")
    strides, dilations = (_sides(rest[name], result, 1) for name in ("stride", "dilation"))
    if isinstance(padding := rest["padding"], str):
        spans = [step * (side - 1) for step, side in zip(dilations, _lifted(shape_of(weight))[2:])]
        if padding == "same" and any(span % 2 for span in spans):
            raise Unsupported('with padding="same" and a kernel of even size')
        pads = [span // 2 if padding == "same" else 0 for span in spans]
    else:
        pads = _sides(padding, result, 0)
    return [*strides, *pads, *dilations, rest["groups"]]


@rule("conv1d conv2d")
def _conv(g: Graph, x: Operand, weight: Operand, bias: Any, result: Shape, **rest: Any) -> Value:
    attrs, kernel = _attributes(weight, result, rest), _lifted(shape_of(weight))
    if prod(kernel[2:]) == 1 and attrs[:4] == [1, 1, 0, 0] and rest["groups"] == 1:
        return _windowed(g, "matmul", x, [view(g, real(g, weight), kernel[:2]), bias], [], result)
    return _windowed(g, "conv", x, [view(g, real(g, weight), kernel), bias], attrs, result)


@rule("conv_transpose1d conv_transpose2d")
def _conv_transpose(
    g: Graph, x: Operand, weight: Operand, bias: Any, result: Shape, **rest: Any
) -> Value:
    attrs = _attributes(weight, result, rest)
    if any(more >= step for more, step in zip(_sides(rest["output_padding"], result, 0), attrs)):
        raise Unsupported("with an output_padding as large as its stride")
    kernel = view(g, real(g, weight), _lifted(shape_of(weight)))
    return per_channel(g, _windowed(g, "conv_grad_x", x, [kernel], attrs, result), None, bias)


@rule("max_pool1d max_pool2d")
def _max_pool(
    g: Graph,
    x: Operand,
    kernel_size: Shape,
    stride: Shape,
    padding: Shape,
    ceil_mode: bool,
    result: Shape,
) -> Value:
    if len(result) < 2 + len(kernel_size) or len(result) < 3:
        raise Unsupported("without a batch dimension")
    sizes = (stride or kernel_size, 1), (padding, 0), (kernel_size, 1)
    attrs = [side for given, neutral in sizes for side in _sides(given, result, neutral)]
    return _windowed(g, "max_pool", x, [], attrs, result)


def _taps(size: int, line: Callable[[torch.Tensor], torch.Tensor]) -> list[torch.Tensor]:
    """Finds the linear map that `line` applies to each row of a matrix, as its sparse entries."""
    found = []
    for places in torch.arange(size).split(max(1, _PROBE_ELEMENTS // size)):
        responses = line((places[:, None] == torch.arange(size)).float())
        old, new = responses.nonzero().unbind(1)
        found.append((new, places[old], responses[old, new]))
    return [torch.cat(parts) for parts in zip(*found)]


def _one_axis(call: Callable[..., torch.Tensor], rest: dict[str, Any], side: int) -> Any:
    """Returns a 2D operation as a function of lines, by making the other side 1."""
    changed = {}
    for name, value in rest.items():
        if isinstance(value, (list, tuple)) and value:
            changed[name] = [0 if name == "padding" else type(value[0])(1)] * 2
            changed[name][side] = value[-side]
    return lambda lines: call(lines[None].unsqueeze(3 - side), **changed).flatten(2)[0]


@rule("adaptive_avg_pool1d avg_pool1d upsample_nearest1d upsample_linear1d")
@rule("adaptive_avg_pool2d avg_pool2d upsample_nearest2d upsample_bilinear2d upsample_bicubic2d")
@rule("_upsample_bilinear2d_aa _upsample_bicubic2d_aa _upsample_nearest_exact2d")
def _resample(
    g: Graph, x: Operand, result: Shape, call: Callable[..., torch.Tensor], **rest: Any
) -> Value:
    """Translates average pooling and resizing, which treat one axis after the other."""
    y, count = real(g, x), 2 if "2d" in g.place.operation else 1
    if rest.get("divisor_override") is not None:
        raise Unsupported("with divisor_override")
    if g.place.operation.startswith("adaptive") and prod(result[-count:]) == 1:
        return algebra.mean(g, y, range(-count, 0))
    for side in range(count):
        line = _one_axis(call, rest, side) if count == 2 else lambda lines: call(lines[None])[0]
        axis = side - count
        y = algebra.resample(g, y, axis, int(result[axis]), _taps(int(y.shape[axis]), line))
    return y


@rule("adaptive_max_pool1d adaptive_max_pool2d")
def _adaptive_max_pool(g: Graph, x: Operand, output_size: Shape, result: Any) -> list[Any]:
    """PyTorch also gives the maxima's places, which the graph does not have."""
    y = real(g, x)
    for axis in range(-len(output_size), 0):
        size, left = divmod(int(y.shape[axis]), output_size[axis])
        if left:
            raise Unsupported("with windows of different sizes")
        at = axis % len(y.shape)
        windows = view(g, y, [*y.shape[:at], output_size[axis], size, *y.shape[at + 1 :]])
        y = view(
            g, algebra.largest(g, windows, at + 1), algebra.resized(y.shape, at, output_size[axis])
        )
    return [y, Value(g.add("refused", [], [], [1], note="with its indices"), result[1])]


@rule("pixel_shuffle")
def _pixel_shuffle(g: Graph, x: Operand, upscale_factor: int, result: Shape) -> Value:
    *outer, _, height, width = shape_of(x)
    parts = [prod(outer), result[-3], upscale_factor, upscale_factor, height, width]
    return view(g, permute(view(g, real(g, x), parts), [0, 1, 4, 2, 5, 3]), result)
