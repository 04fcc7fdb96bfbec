"""The rules for loss functions."""

from __future__ import annotations

from math import prod

import torch

from . import algebra
from .algebra import apply, binary, real, scale, shape_of, total, unary, view
from .graph import Data, Graph, Operand, Shape, Unsupported, Value, then
from .layers import indices
from .rules import absolute, power, rule

_NONE, _MEAN, _SUM = range(3)  # These are ATen's numbers for `reduction`.


def _reduced(g: Graph, losses: Value, reduction: int) -> Value:
    if reduction == _NONE:
        return losses
    return view(g, (algebra.mean if reduction == _MEAN else total)(g, losses), [])


@rule("mse_loss")
def _mse(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, power(g, binary(g, "sub", x, target), 2), reduction)


@rule("l1_loss")
def _l1(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, absolute(g, binary(g, "sub", x, target)), reduction)


@rule("broadcast_tensors")
def _broadcast_tensors(g: Graph, parts: list[Operand], result: list[Shape]) -> list[Value]:
    return [algebra.broadcast(g, algebra.compact(g, x), result[0]) for x in parts]


@rule("binary_cross_entropy_with_logits")
def _binary_cross_entropy(
    g: Graph, x: Operand, target: Operand, pos_weight: Operand | None, reduction: int
) -> Value:
    positive = binary(g, "mul", unary(g, "softplus", scale(g, x, -1)), target)
    if pos_weight is not None:
        positive = binary(g, "mul", positive, pos_weight)
    negative = binary(g, "mul", unary(g, "softplus", x), binary(g, "sub", 1, target))
    return _reduced(g, binary(g, "add", positive, negative), reduction)


def _iota(g: Graph, modulus: int, shape: Shape) -> Value:
    return Value(g.add("iota", [], [modulus], shape), shape)


def _labels(g: Graph, target: Operand, classes: int, ignore_index: int) -> Value:
    """The constant labels of a contrastive loss are all 0, or they count the rows."""
    if isinstance(target, Data):
        return indices(g, target, classes, "a label", ignore_index)
    flat = then(target, torch.flatten)
    for modulus in (1, len(flat)):
        if torch.equal(flat, torch.arange(len(flat)) % modulus) and not 0 <= ignore_index < modulus:
            return _iota(g, modulus, shape_of(target))
    raise Unsupported("with constant labels other than zeros or arange")


def _label_weights(g: Graph, target: Operand, weight: Operand, ignore_index: int) -> Value:
    """The graph looks the weights up, since a field of f32 could keep images from being bytes."""
    classes, shape = shape_of(weight)[0], shape_of(target)
    if not isinstance(target, Data):
        raise Unsupported("with constant labels, and weights or label smoothing")
    ids = target.then(lambda labels: labels.masked_fill(labels == ignore_index, classes))
    table = view(g, algebra.pad(g, real(g, weight), 0, 0, 1, 0), [classes + 1, 1])
    rows = apply(g, "embedding", [table, indices(g, ids, classes + 1, "a label")], [], [*shape, 1])
    return view(g, rows, shape)


def _token_losses(g: Graph, x: Value, labels: Value) -> Value:
    return view(g, apply(g, "token_losses", [x, labels], [], [prod(labels.shape)]), labels.shape)


def _uniform_losses(g: Graph, x: Value) -> Value:
    """The loss of uniform labels differs from that of class 0 by a linear term."""
    first = _token_losses(g, x, _iota(g, 1, x.shape[:-1]))
    linear = binary(g, "sub", algebra.narrow(g, x, -1, 0, 1), algebra.mean(g, x, [-1]))
    return binary(g, "add", first, view(g, linear, first.shape))


@rule("cross_entropy_loss")
def _cross_entropy(
    g: Graph,
    logits: Operand,
    target: Operand,
    weight: Operand | None,
    reduction: int,
    ignore_index: int,
    label_smoothing: float,
) -> Value:
    shape = shape_of(logits)
    if len(shape_of(target)) != len(shape) - 1 or len(shape) < 2:
        raise Unsupported("with probabilities as labels, or without a batch dimension")
    if weight is not None and label_smoothing:
        raise Unsupported("with both weights and label smoothing")
    x = algebra.permute(real(g, logits), [0, *range(2, len(shape)), 1])
    labels = _labels(g, target, shape[1], ignore_index)
    if weight is None and not label_smoothing and reduction != _NONE:
        result = counted = apply(g, "cross_entropy", [x, labels], [], [])
    else:
        result = counted = _token_losses(g, x, labels)
        if label_smoothing:
            shares = torch.full([shape[1]], label_smoothing)
            weights = _label_weights(g, target, shares, ignore_index)
            spread = binary(g, "mul", _uniform_losses(g, x), weights)
            result = binary(g, "add", scale(g, result, 1 - label_smoothing), spread)
        elif weight is not None:
            weights = _label_weights(g, target, weight, ignore_index)
            result = binary(g, "mul", result, weights)
        result = _reduced(g, result, _NONE if reduction == _NONE else _SUM)
    if reduction != _MEAN:
        return result
    if weight is not None:
        divisor = _reduced(g, weights, _SUM)
        divisor.node.couples = True
        return binary(g, "div", result, divisor)
    reciprocal = Value(g.add("reciprocal_count", [counted.node], [], [1]), [])
    mean = apply(g, "scale_by", [result, reciprocal], [], [])
    g.means[mean.node] = algebra.stored(g, result), counted.node
    return mean
