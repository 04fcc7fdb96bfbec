"""Rules that translate arithmetic, activations, comparisons, and reductions other than sums."""

from __future__ import annotations

import math
from collections.abc import Callable
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import binary, clamp, real, scale, shape_of, total, unary, view, where
from .graph import Data, Flags, Graph, Operand, Value
from .rules import identity, rule
from .sizes import Number, Shape, Unsupported


@rule("add", whole=True)
def _add(g: Graph, x: Operand, other: Operand, alpha: Number) -> Value:
    return binary(g, "add", x, other if alpha == 1 else scale(g, other, alpha))


@rule("sub", whole=True)
def _sub(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "sub", x, other)


@rule("rsub", whole=True)
def _rsub(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "sub", other, x)


@rule("mul", exact=True)
def _mul(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "mul", x, other)


@rule("div")
def _div(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "div", x, other)


@rule("floor_divide", whole=True, jumps=True)
def _floor_divide(g: Graph, x: Operand, other: Operand) -> Value:
    return unary(g, "floor", binary(g, "div", x, other, exact=True))


@rule("remainder", whole=True, jumps=True)
def _remainder(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "sub", x, binary(g, "mul", _floor_divide(g, x, other), other))


@rule("reciprocal")
def _reciprocal(g: Graph, x: Operand) -> Value:
    return binary(g, "div", 1, x)


@rule("neg", whole=True)
def _neg(g: Graph, x: Operand) -> Value:
    return scale(g, x, -1)


@rule("addcmul")
def _addcmul(g: Graph, x: Operand, tensor1: Operand, tensor2: Operand, value: Number) -> Value:
    return _add(g, x, binary(g, "mul", tensor1, tensor2), value)


@rule("lerp")
def _lerp(g: Graph, x: Operand, end: Operand, weight: Operand) -> Value:
    return binary(g, "add", x, binary(g, "mul", binary(g, "sub", end, x), weight))


@rule("pow square")
def power(g: Graph, x: Operand, exponent: Operand = 2) -> Value:
    if isinstance(x, (int, float)) and x > 0:
        return unary(g, "exp", scale(g, exponent, math.log(x)))
    if not isinstance(exponent, (int, float)):
        raise Unsupported(
            "with a tensor as its exponent; for positive x, write (x.log() * p).exp()"
        )
    if exponent % 1:
        return unary(g, "power", x, [exponent])
    if exponent < 0:
        return binary(g, "div", 1, power(g, x, -exponent))
    if exponent <= 1:
        return real(g, x) if exponent else algebra.fill(g, 1, shape_of(x))
    half = power(g, x, exponent // 2)
    square = binary(g, "mul", half, half)
    return binary(g, "mul", square, x) if exponent % 2 else square


def _elementwise(op: str, *attrs: Number) -> Callable[[Graph, Operand], Value]:
    return lambda g, x: unary(g, op, x, attrs)


for _op in ("relu", "silu", "sigmoid", "tanh", "exp"):
    rule(_op)(_elementwise(_op))
rule("sqrt")(_elementwise("power", 0.5))
rule("rsqrt")(_elementwise("power", -0.5))
rule("sin")(_elementwise("sine", 0))
rule("cos")(_elementwise("sine", 1))
rule("floor", whole=True, jumps=True)(_elementwise("floor"))


@rule("sign", whole=True, jumps=True)
def _sign(g: Graph, x: Operand) -> Value:
    return binary(g, "sub", binary(g, "gt", x, 0), binary(g, "lt", x, 0))


@rule("abs", whole=True)
def absolute(g: Graph, x: Operand) -> Value:
    return binary(g, "mul", x, _sign(g, x))


@rule("to _to_copy type_as", exact=True)
def _to(g: Graph, x: Operand, result_type: torch.dtype, **_: Any) -> Value:
    if result_type == torch.bool:
        return binary(g, "ne", x, 0)
    is_whole = isinstance(x, Flags) or (isinstance(x, Data) and not x.example.is_floating_point())
    if result_type.is_floating_point or is_whole:
        return identity(g, x)
    return binary(g, "mul", unary(g, "floor", absolute(g, x)), _sign(g, x))


@rule("softplus")
def _softplus(g: Graph, x: Operand, beta: float) -> Value:
    return scale(g, unary(g, "softplus", scale(g, x, beta)), 1 / beta)


@rule("gelu")
def _gelu(g: Graph, x: Operand, approximate: str) -> Value:
    return unary(g, "gelu_tanh" if approximate == "tanh" else "gelu", x)


@rule("leaky_relu")
def _leaky_relu(g: Graph, x: Operand, negative_slope: float) -> Value:
    positive = scale(g, unary(g, "relu", x), 1 - negative_slope)
    return binary(g, "add", positive, scale(g, x, negative_slope))


@rule("elu")
def _elu(g: Graph, x: Operand, alpha: float) -> Value:
    below = binary(g, "sub", unary(g, "exp", clamp(g, x, None, 0)), 1)
    return binary(g, "add", unary(g, "relu", x), scale(g, below, alpha))


@rule("mish")
def _mish(g: Graph, x: Operand) -> Value:
    return binary(g, "mul", x, unary(g, "tanh", unary(g, "softplus", x)))


@rule("glu")
def _glu(g: Graph, x: Operand, dim: int, result: Shape) -> Value:
    a, b = (algebra.narrow(g, real(g, x), dim, at, result[dim]) for at in (0, result[dim]))
    return binary(g, "mul", a, unary(g, "sigmoid", b))


@rule("hardtanh relu6")
def _hardtanh(g: Graph, x: Operand, min_val: float = 0, max_val: float = 6) -> Value:
    """Unlike `clamp`, this has no gradient at its limits."""
    y = (
        unary(g, "relu", x)
        if min_val == 0
        else where(g, binary(g, "not le", x, min_val), x, min_val)
    )
    return where(g, binary(g, "not ge", y, max_val), y, max_val)


@rule("hardsigmoid")
def _hardsigmoid(g: Graph, x: Operand) -> Value:
    return scale(g, _hardtanh(g, binary(g, "add", x, 3)), 1 / 6)


@rule("hardswish")
def _hardswish(g: Graph, x: Operand) -> Value:
    return binary(g, "mul", x, _hardsigmoid(g, x))


@rule("clamp clamp_min clamp_max clip", whole=True)
def _clamp(g: Graph, x: Operand, min: Operand | None = None, max: Operand | None = None) -> Value:
    return clamp(g, x, min, max)


def softmax(g: Graph, x: Operand, axis: int, *, log: bool = False) -> Value:
    return algebra.along(
        g, real(g, x), axis, lambda y: algebra.apply(g, "softmax", [y], [int(log)], y.shape)
    )


@rule("softmax")
def _softmax(g: Graph, x: Operand, dim: int) -> Value:
    return softmax(g, x, dim)


@rule("log_softmax")
def _log_softmax(g: Graph, x: Operand, dim: int) -> Value:
    return softmax(g, x, dim, log=True)


@rule("log_sigmoid")
def log_sigmoid(g: Graph, x: Operand) -> Value:
    return scale(g, unary(g, "softplus", scale(g, x, -1)), -1)


def argument(x: Operand, op: str, *attrs: Number) -> Value | None:
    """If x is a view of the output of `op` with `attrs`, returns the same view of its input."""
    if isinstance(x, Value) and x.node.op == op and list(x.node.attrs) == list(attrs):
        return Value(x.node.inputs[0], x.shape, x.order)
    return None


@rule("log", jumps=True)
def logarithm(g: Graph, x: Operand) -> Value:
    """The logarithm of a softmax or a sigmoid comes from its scores, and so stays finite."""
    if (scores := argument(x, "softmax", 0)) is not None:
        return unary(g, "softmax", scores, [1])
    if (scores := argument(x, "sigmoid")) is not None:
        return log_sigmoid(g, scores)
    return unary(g, "log", x)


@rule("log1p", jumps=True)
def _log1p(g: Graph, x: Operand) -> Value:
    """The second term is what rounding took from a small x when 1 was added."""
    rounded = binary(g, "add", x, 1)
    lost = binary(g, "div", binary(g, "sub", x, binary(g, "sub", rounded, 1)), rounded)
    return binary(g, "add", unary(g, "log", rounded), algebra.detach(g, lost))


def _comparison(name: str) -> Callable[[Graph, Operand, Operand], Value]:
    return lambda g, x, other: binary(g, name, x, other)


for _op in ("eq", "ne", "gt", "ge", "lt", "le"):
    rule(_op, exact=True, jumps=True)(_comparison(_op))


def is_bool(x: Operand) -> bool:
    example = x.example if isinstance(x, Data) else x
    return isinstance(x, Flags) or getattr(example, "dtype", None) == torch.bool


def _flags(*operands: Operand) -> None:
    if not all(isinstance(x, bool) or is_bool(x) for x in operands):
        raise Unsupported("of numbers")


@rule("__invert__ bitwise_not logical_not", exact=True)
def _not(g: Graph, x: Operand) -> Value:
    """Negates a mask in the graph, so that the dataset stores only the masks it is built from."""
    _flags(x)
    return binary(g, "eq", x, 0)


@rule("__and__ bitwise_and logical_and", exact=True)
def _and(g: Graph, x: Operand, other: Operand) -> Value:
    _flags(x, other)
    return binary(g, "mul", x, other)


@rule("__or__ bitwise_or logical_or", exact=True)
def _or(g: Graph, x: Operand, other: Operand) -> Value:
    _flags(x, other)
    return binary(g, "gt", binary(g, "add", x, other), 0)


@rule("any", exact=True)
def _any(g: Graph, x: Operand, result: Shape, dim: Any = None, **_: Any) -> Value:
    return view(g, binary(g, "gt", total(g, binary(g, "ne", x, 0), _axes(x, dim)), 0), result)


@rule("masked_fill", whole=True)
def _masked_fill(g: Graph, x: Operand, mask: Operand, value: Operand) -> Value:
    return where(g, mask, value, x)


@rule("where", whole=True)
def _where(g: Graph, condition: Operand, **rest: Operand) -> Value:
    if not rest:
        raise Unsupported("with a result whose shape Python takes from the data")
    return where(g, condition, rest["self"], rest["other"])


def _axes(x: Operand, dim: Any) -> list[int]:
    return [dim] if isinstance(dim, int) else list(dim or range(len(shape_of(x))))


def _largest(g: Graph, x: Value, axes: list[int]) -> Value:
    for axis in axes:
        x = algebra.largest(g, x, axis)
    return x


def _argmax(g: Graph, x: Value, dim: int | None) -> Value:
    def last(y: Value) -> Value:
        ids = algebra.apply(g, "argmax", [y], [], y.shape[:-1])
        return Value(unary(g, "convert", ids, [0]).node, [*y.shape[:-1], 1])

    x = view(g, x, [prod(x.shape)]) if dim is None else x
    return algebra.along(g, x, dim or 0, last)


def _shared_maximum(g: Graph, x: Value, axes: list[int]) -> Value:
    """Returns the maximum, whose gradient PyTorch shares evenly among equal elements."""
    fixed = algebra.detach(g, x)
    top = _largest(g, fixed, axes)
    equal = binary(g, "eq", fixed, top)
    zeros = total(g, binary(g, "keep", binary(g, "sub", x, top), equal), axes)
    return binary(g, "add", top, binary(g, "div", zeros, total(g, equal, axes)))


def _extreme(sign: int, name: str) -> Callable[..., Any]:
    """Makes the rule for a maximum, or with a `sign` of -1 for a minimum."""

    def translate(
        g: Graph, x: Operand, result: Any, other: Any = None, dim: Any = None, **_: Any
    ) -> Any:
        y = scale(g, x, sign)
        if other is not None:
            z = scale(g, other, sign)
            middle = scale(g, binary(g, "add", y, z), 0.5)
            rest = where(g, binary(g, "lt", y, z), z, middle)
            return scale(g, where(g, binary(g, "gt", y, z), y, rest), sign)
        if name == "arg":
            return view(g, _argmax(g, y, dim), result)
        if name == "" and dim is not None:
            pair = scale(g, algebra.largest(g, y, dim), sign), _argmax(g, y, dim)
            return [view(g, each, result[0]) for each in pair]
        return view(g, scale(g, _shared_maximum(g, y, _axes(x, dim)), sign), result)

    return translate


for _sign_, _op in ((1, "max"), (-1, "min")):
    rule(f"{_op} {_op}imum", whole=True)(_extreme(_sign_, ""))
    rule(f"a{_op}", whole=True)(_extreme(_sign_, "a"))
    rule(f"arg{_op}", whole=True, jumps=True)(_extreme(_sign_, "arg"))


@rule("logsumexp")
def _logsumexp(g: Graph, x: Operand, dim: Shape, result: Shape, **_: Any) -> Value:
    top = _largest(g, algebra.detach(g, x), _axes(x, dim))
    sums = total(g, unary(g, "exp", binary(g, "sub", x, top)), dim)
    return view(g, binary(g, "add", unary(g, "log", sums), top), result)


def root(g: Graph, x: Value) -> Value:
    """Returns the square root with a gradient of 0 at 0, as PyTorch's norms have it."""
    present = binary(g, "ne", x, 0)
    return binary(g, "keep", unary(g, "power", where(g, present, x, 1), [0.5]), present)


@rule("linalg_vector_norm")
def norm(g: Graph, x: Operand, ord: float, dim: Any, result: Shape, **_: Any) -> Value:
    if ord not in (1, 2):
        raise Unsupported(f"with ord={ord}")
    sums = total(g, absolute(g, x) if ord == 1 else power(g, x), _axes(x, dim))
    return view(g, sums if ord == 1 else root(g, sums), result)


@rule("var")
def _var(g: Graph, x: Operand, result: Shape, dim: Any = None, **rest: Any) -> Value:
    y, correction = real(g, x), rest.get("correction", rest.get("unbiased"))
    sums = total(g, power(g, binary(g, "sub", y, algebra.mean(g, y, dim))), dim)
    count = prod(y.shape) // prod(sums.shape) - (1 if correction is None else correction + 0)
    if count == 0:
        raise Unsupported("of one element")
    return view(g, scale(g, sums, 1 / count), result)


@rule("std")
def _std(g: Graph, x: Operand, result: Shape, **rest: Any) -> Value:
    return root(g, _var(g, x, result, **rest))
