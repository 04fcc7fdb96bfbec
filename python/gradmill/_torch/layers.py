"""Rules that translate linear layers, norms and recurrent layers."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import apply, binary, narrow, real, scale, shape_of, unary, view
from .draws import dropout
from .graph import CUMULATIVE, Graph, Operand, Value
from .rules import rule
from .sizes import Shape, Unsupported


@rule("linear")
def linear(g: Graph, x: Operand, weight: Operand, bias: Operand | None) -> Value:
    shape = [*shape_of(x)[:-1], shape_of(weight)[0]]
    return apply(g, "matmul", [x, weight, bias], [0, 1, 0], shape)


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


def per_channel(g: Graph, x: Operand, factor: Operand | None, shift: Operand | None) -> Value:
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
    return per_channel(g, view(g, _norm(g, groups, size, 1, 0, eps), shape), weight, bias)


def _statistic_move(g: Graph, running: Any, seen: Value, momentum: float) -> None:
    """Moves a running statistic towards the batch's. A layer that is called twice does so twice."""
    if not isinstance(running, Value):
        raise Unsupported("that changes running statistics which belong to no BatchNorm module")
    before = g.statistics[running.node]
    distance = binary(g, "sub", view(g, seen, running.shape), binary(g, "add", running, before))
    share: Operand = momentum
    if momentum == CUMULATIVE:
        name = re.sub(r"\w+$", "num_batches_tracked", running.node.name)
        counter = next(node for node in g.statistics if node.name == name)
        share = binary(g, "div", 1, binary(g, "add", Value(counter, []), g.statistics[counter]))
    g.statistics[running.node] = binary(g, "add", binary(g, "mul", distance, share), before)


def _by_batch(g: Graph, x: Value, rest: dict[str, Any]) -> tuple[Value, Value]:
    """Returns x without the batch's mean for each channel, and the batch's variance."""
    axes, count = [0, *range(2, len(x.shape))], prod(x.shape) // x.shape[1]
    mean = algebra.mean(g, x, axes)
    centred = binary(g, "sub", x, mean)
    variance = algebra.mean(g, binary(g, "mul", centred, centred), axes)
    if rest["running_mean"] is not None:
        unbiased = scale(g, variance, count / (count - 1))
        _statistic_move(g, rest["running_mean"], mean, rest["momentum"])
        _statistic_move(g, rest["running_var"], unbiased, rest["momentum"])
    return centred, view(g, variance, x.shape[1:2])


@rule("batch_norm")
def _batch_norm(g: Graph, x: Operand, weight: Any, bias: Any, eps: float, **rest: Any) -> Value:
    mean, variance = rest["running_mean"], rest["running_var"]
    if rest["training"]:
        x, variance = _by_batch(g, real(g, x), rest)
    if torch.is_tensor(variance):
        factor = (variance + eps).rsqrt()
    else:
        factor = unary(g, "power", binary(g, "add", variance, eps), [-0.5])
    factor = binary(g, "mul", _or_default(weight, 1), factor)
    if rest["training"]:
        return per_channel(g, x, factor, bias)
    shift = binary(g, "sub", _or_default(bias, 0), binary(g, "mul", factor, mean))
    y = per_channel(g, x, factor, shift)
    if torch.is_tensor(variance):
        y.node.note = (
            "Batch norm uses its running statistics, as in eval mode, and they do not change."
        )
    return y


@rule("instance_norm")
def _instance_norm(g: Graph, x: Operand, weight: Any, bias: Any, eps: float, **rest: Any) -> Value:
    if rest["use_input_stats"]:
        return _group_norm(g, x, shape_of(x)[1], weight, bias, eps)
    return _batch_norm(g, x, weight, bias, eps, training=False, **rest)


@rule("_weight_norm")
def _weight_norm(g: Graph, v: Operand, /, dim: int, **rest: Any) -> Value:
    axes = [axis for axis in range(len(shape_of(v))) if axis != dim]
    lengths = unary(g, "power", algebra.total(g, binary(g, "mul", v, v), axes), [0.5])
    return binary(g, "mul", v, binary(g, "div", rest["g"], lengths))


@rule("prelu")
def _prelu(g: Graph, x: Operand, weight: Operand) -> Value:
    positive = algebra.unary(g, "relu", x)
    slopes = view(g, real(g, weight), [prod(shape_of(weight)), *[1] * len(positive.shape[2:])])
    return binary(g, "add", positive, binary(g, "mul", binary(g, "sub", x, positive), slopes))


def _time_steps(g: Graph, x: Value) -> list[Value]:
    """Splits the first axis by halving, since the gradient of a slice is as large as its source."""
    if (count := int(x.shape[0])) == 1:
        return [view(g, x, x.shape[1:])]
    halves = (0, count // 2), (count // 2, count - count // 2)
    return [step for half in halves for step in _time_steps(g, narrow(g, x, 0, *half))]


def _gates(g: Graph, x: Value, count: int) -> list[Value]:
    size = x.shape[1] // count
    return [narrow(g, x, 1, at * size, size) for at in range(count)]


def _lstm_cell(g: Graph, given: Value, own: Value, state: Sequence[Value]) -> list[Value]:
    take, keep, new, show = _gates(g, binary(g, "add", given, own), 4)
    kept = binary(g, "mul", unary(g, "sigmoid", keep), state[1])
    taken = binary(g, "mul", unary(g, "sigmoid", take), unary(g, "tanh", new))
    cell = binary(g, "add", kept, taken)
    return [binary(g, "mul", unary(g, "sigmoid", show), unary(g, "tanh", cell)), cell]


def _gru_cell(g: Graph, given: Value, own: Value, state: Sequence[Value]) -> list[Value]:
    *pairs, (from_input, from_state) = zip(_gates(g, given, 3), _gates(g, own, 3))
    reset, update = (unary(g, "sigmoid", binary(g, "add", *pair)) for pair in pairs)
    new = unary(g, "tanh", binary(g, "add", from_input, binary(g, "mul", reset, from_state)))
    return [binary(g, "add", new, binary(g, "mul", update, binary(g, "sub", state[0], new)))]


def _unrolled(
    g: Graph, cell: Callable[..., Any], x: Value, state: list[Value], weights: Any, back: bool
) -> tuple[Value, list[Value]]:
    """Runs one layer in one direction over x, whose first axis is the time."""
    biases, outputs = weights[2:] or [None, None], []
    for given in _time_steps(g, linear(g, x, weights[0], biases[0]))[:: -1 if back else 1]:
        state = cell(g, given, linear(g, state[0], weights[1], biases[1]), state)
        outputs.append(algebra.with_rank(g, state[0], 3))
    return algebra.concat(g, outputs[:: -1 if back else 1], 0), state


@rule("lstm gru")
def _recurrent(g: Graph, x: Operand, hx: Any, params: Sequence[Any], **rest: Any) -> list[Value]:
    cell, starts = (_lstm_cell, hx) if isinstance(hx, (list, tuple)) else (_gru_cell, [hx])
    sides, each = 1 + rest["bidirectional"], 4 if rest["has_biases"] else 2
    if "batch_sizes" in rest or len(params) != rest["num_layers"] * sides * each:
        raise Unsupported("with packed sequences or projections")
    order = [1, 0, 2] if rest["batch_first"] else [0, 1, 2]
    y, ends = algebra.permute(real(g, x), order), []
    states = list(zip(*(_time_steps(g, real(g, start)) for start in starts)))
    for layer in range(0, len(states), sides):
        if layer and rest["train"] and rest["dropout"]:
            y = dropout(g, y, rest["dropout"])
        runs = [
            _unrolled(g, cell, y, list(states[at]), params[at * each :][:each], at > layer)
            for at in range(layer, layer + sides)
        ]
        y = algebra.concat(g, [outputs for outputs, _ in runs], 2)
        ends += [[algebra.with_rank(g, part, 3) for part in state] for _, state in runs]
    return [algebra.permute(y, order), *(algebra.concat(g, parts, 0) for parts in zip(*ends))]
