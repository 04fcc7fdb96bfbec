"""Rules that translate dropout and random numbers, which the graph draws anew in every step."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from . import algebra
from .algebra import binary, fill, scale, unary
from .graph import WHOLE_MAX, Graph, Operand, Value
from .rules import rule
from .sizes import Shape, Unsupported


def dropout(g: Graph, x: Operand, p: float) -> Value:
    if p == 1:
        raise Unsupported("with p=1")
    y = unary(g, "dropout", x, [float(p)])
    y.node.note = "Dropout draws other random numbers than PyTorch does."
    return y


@rule("dropout")
def _element_dropout(g: Graph, x: Operand, p: float, train: bool) -> Operand:
    return dropout(g, x, p) if train and p else x


@rule("feature_dropout")
def _channel_dropout(g: Graph, x: Operand, p: float, train: bool, result: Shape) -> Operand:
    ones = fill(g, 1, [*result[:2], *[1] * len(result[2:])])
    return binary(g, "mul", x, dropout(g, ones, p)) if train and p else x


def _drawn(g: Graph, op: str, shape: Shape, transform: Callable[[Value], Value]) -> Value:
    """Marks the result, so that the comparison with PyTorch can put PyTorch's in its place."""
    y = transform(algebra.apply(g, op, [], [], shape))
    node = algebra.apply(g, "draw", [algebra.detach(g, y)], [], shape).node
    node.note = "Random numbers are others than PyTorch's, and follow from the job's seed."
    return Value(node, shape)


def _stretched(g: Graph, op: str, shape: Shape, start: Operand, width: Operand) -> Value:
    return _drawn(g, op, shape, lambda x: binary(g, "add", binary(g, "mul", x, width), start))


def _without_generator(rest: dict[str, Any]) -> None:
    if rest.get("generator") is not None:
        raise Unsupported("with a generator")


@rule("rand rand_like uniform")
def _uniform(g: Graph, _x: Any, result: Shape, **rest: Any) -> Value:
    _without_generator(rest)
    low = rest.get("from", 0)
    return _stretched(g, "random_uniform", result, low, rest.get("to", 1) - low)


@rule("randn randn_like normal")
def _normal(g: Graph, x: Any, result: Shape, **rest: Any) -> Value:
    _without_generator(rest)
    mean = rest.get("mean", x if "std" in rest else 0)
    return _stretched(g, "random_normal", result, mean, rest.get("std", 1))


@rule("exponential")
def _exponential(g: Graph, _x: Any, lambd: float, result: Shape) -> Value:
    def transform(x: Value) -> Value:  # A draw of 0 would make Gumbel noise infinite.
        return scale(g, unary(g, "log", algebra.clamp(g, x, 2.0**-25, None)), -1 / lambd)

    return _drawn(g, "random_uniform", result, transform)


def _integers(g: Graph, shape: Shape, low: Any, high: Any) -> Value:
    """A uniform draw has 24 bits, so each integer's chance is right within 2^-24."""
    g.limit(high - low, WHOLE_MAX >> 4)

    def transform(x: Value) -> Value:
        return binary(g, "add", unary(g, "floor", scale(g, x, high - low)), low)

    return _drawn(g, "random_uniform", shape, transform)


@rule("randint", whole=True)
def _randint(g: Graph, first: Any, result: Shape, size: Any, high: Any = None) -> Value:
    return _integers(g, result, *((0, first) if high is None else (first, high)))


@rule("randint_like", whole=True)
def _randint_like(g: Graph, _x: Any, high: Any, result: Shape, low: Any = 0) -> Value:
    return _integers(g, result, low, high)


@rule("bernoulli")
def _bernoulli(g: Graph, x: Operand, result: Shape, p: Operand | None = None) -> Value:
    """Draws a mask. One probability for all is dropout: timm and torchvision drop branches so."""
    if isinstance(p, float):
        return scale(g, dropout(g, fill(g, 1, result), 1 - p), p)
    return _drawn(g, "random_uniform", result, lambda u: binary(g, "lt", u, x if p is None else p))
