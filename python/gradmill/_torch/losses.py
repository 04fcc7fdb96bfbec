"""Rules that translate PyTorch's loss functions."""

from __future__ import annotations

from math import log, prod
from string import ascii_letters

import torch

from . import algebra
from .algebra import apply, binary, real, scale, shape_of, total, unary, view
from .graph import Data, Graph, Operand, Shape, Unsupported, Value, then
from .layers import direction, indices
from .rules import absolute, argument, einsum, is_positive, logarithm, power, rule, softmax

_NONE, _MEAN, _SUM = range(3)  # These are ATen's numbers for `reduction`.
# Probabilities are clamped to this minimum, below which the logarithm's gradient would overflow.
_PROBABILITY_MIN = 2.0**-120


def _reduced(g: Graph, losses: Value, reduction: int) -> Value:
    if reduction == _NONE:
        return losses
    return view(g, (algebra.mean if reduction == _MEAN else total)(g, losses), [])


def _weighted(g: Graph, losses: Value, weight: Operand | None) -> Value:
    return losses if weight is None else binary(g, "mul", losses, weight)


@rule("mse_loss")
def _mse(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, power(g, binary(g, "sub", x, target), 2), reduction)


@rule("l1_loss")
def _l1(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, absolute(g, binary(g, "sub", x, target)), reduction)


@rule("huber_loss")
def _huber(g: Graph, x: Operand, target: Operand, reduction: int, delta: float) -> Value:
    distance = absolute(g, binary(g, "sub", x, target))
    near = algebra.minimum(g, distance, delta)
    losses = binary(g, "mul", near, binary(g, "sub", distance, scale(g, near, 0.5)))
    return _reduced(g, losses, reduction)


@rule("smooth_l1_loss")
def _smooth_l1(g: Graph, x: Operand, target: Operand, reduction: int, beta: float) -> Value:
    if beta == 0:
        return _l1(g, x, target, reduction)
    return scale(g, _huber(g, x, target, reduction, beta), 1 / beta)


@rule("cosine_similarity")
def _cosine(g: Graph, x1: Operand, x2: Operand, dim: int, eps: float, result: Shape) -> Value:
    """Translates cosine similarity, as a matmul if both operands broadcast (as for all pairs)."""
    shape = list(torch.broadcast_shapes(shape_of(x1), shape_of(x2)))
    axes, sides = ascii_letters[: len(shape)], []
    for x in (x1, x2):
        own = algebra.resized([1] * (len(shape) - len(shape_of(x))) + shape_of(x), dim, shape[dim])
        sides.append(direction(g, algebra.broadcast(g, real(g, x), own), dim, eps))
    if sides[0].shape == shape or sides[1].shape == shape:
        return view(g, total(g, binary(g, "mul", *sides), [dim]), result)
    kept = axes.replace(axes[dim], "")
    terms = ["".join(c for c, n in zip(axes, x.shape) if n > 1 or c not in kept) for x in sides]
    a, b = (view(g, x, [shape[axes.index(c)] for c in term]) for x, term in zip(sides, terms))
    output = "".join(c for c in kept if c in terms[0] + terms[1])
    return einsum(g, f"{terms[0]},{terms[1]}->{output}", [a, b], result)


@rule("cosine_embedding_loss")
def _cosine_embedding(
    g: Graph, x: Operand, input2: Operand, target: Operand, margin: float, reduction: int
) -> Value:
    cosine = _cosine(g, x, input2, -1, 1e-6, shape_of(target))
    alike = binary(g, "mul", binary(g, "sub", 1, cosine), then(target, lambda y: y == 1))
    excess = unary(g, "relu", binary(g, "sub", cosine, margin))
    unlike = binary(g, "mul", excess, then(target, lambda y: y == -1))
    return _reduced(g, binary(g, "add", alike, unlike), reduction)


@rule("broadcast_tensors")
def _broadcast_tensors(g: Graph, parts: list[Operand], result: list[Shape]) -> list[Value]:
    return [algebra.broadcast(g, algebra.compact(g, x), result[0]) for x in parts]


@rule("binary_cross_entropy_with_logits")
def _binary_with_logits(
    g: Graph,
    x: Operand,
    target: Operand,
    weight: Operand | None,
    pos_weight: Operand | None,
    reduction: int,
) -> Value:
    positive = binary(g, "mul", unary(g, "softplus", scale(g, x, -1)), target)
    positive = _weighted(g, positive, pos_weight)
    negative = binary(g, "mul", unary(g, "softplus", x), binary(g, "sub", 1, target))
    return _reduced(g, _weighted(g, binary(g, "add", positive, negative), weight), reduction)


def _log_probability(g: Graph, p: Value) -> Value:
    """Returns log(p), or -100 where p is 0, as PyTorch's binary cross-entropy does."""
    rest = scale(g, binary(g, "sub", 1, is_positive(g, p)), -100 - log(_PROBABILITY_MIN))
    return binary(g, "add", logarithm(g, algebra.maximum(g, p, _PROBABILITY_MIN)), rest)


@rule("binary_cross_entropy")
def _binary(g: Graph, x: Operand, target: Operand, weight: Operand | None, reduction: int) -> Value:
    """Translates binary cross-entropy. If x comes from a sigmoid, its logits are used instead,
    because they give the right loss even where the sigmoid has rounded to 1.
    """
    if (logits := argument(x, "sigmoid")) is not None:
        return _binary_with_logits(g, logits, target, weight, None, reduction)
    positive = binary(g, "mul", _log_probability(g, real(g, x)), target)
    negative = _log_probability(g, binary(g, "sub", 1, x))
    both = binary(g, "add", positive, binary(g, "mul", negative, binary(g, "sub", 1, target)))
    return _reduced(g, _weighted(g, scale(g, both, -1), weight), reduction)


@rule("kl_div")
def _kl_div(g: Graph, x: Operand, target: Operand, reduction: int, log_target: bool) -> Value:
    logs: Operand
    if log_target:
        logs, target = target, unary(g, "exp", target)
    elif not isinstance(target, Value):
        logs = then(target, lambda p: p.log().masked_fill(p == 0, 0))
    elif argument(target, "softmax", 0) is not None:
        logs = logarithm(g, target)
    else:
        logs = _log_probability(g, target)
    return _reduced(g, binary(g, "mul", binary(g, "sub", logs, x), target), reduction)


def _iota(g: Graph, modulus: int, shape: Shape) -> Value:
    return Value(g.add("iota", [], [modulus], shape), shape)


def _labels(g: Graph, target: Operand, classes: int, ignore_index: int) -> Value:
    """Translates class labels. Constant ones, as in a contrastive loss, must be zeros or arange."""
    if isinstance(target, Data):
        return indices(g, target, classes, "a label", ignore_index)
    flat = then(target, torch.flatten)
    for modulus in (1, len(flat)):
        if torch.equal(flat, torch.arange(len(flat)) % modulus) and not 0 <= ignore_index < modulus:
            return _iota(g, modulus, shape_of(target))
    raise Unsupported("with constant labels other than zeros or arange")


def _label_weights(g: Graph, target: Operand, weight: Operand, ignore_index: int) -> Value:
    """Returns each label's class weight, looked up by the graph.

    Storing the weights with the samples would add an f32 field, which could force images to be
    stored as f32 too.
    """
    classes, shape = shape_of(weight)[0], shape_of(target)
    if not isinstance(target, Data):
        raise Unsupported("with constant labels, and weights or label smoothing")
    table = real(g, weight)
    # Ignored labels are remapped to an extra class of weight 0. A federated site cannot remap them,
    # so if the examples have none, a federated graph skips this and takes only real labels.
    if not g.federated or ignore_index >= 0 or (target.example == ignore_index).any():
        target = target.then(lambda labels: labels.masked_fill(labels == ignore_index, classes))
        table = algebra.pad(g, table, 0, 0, 1, 0)
    count = table.shape[0]
    pair = [view(g, table, [count, 1]), indices(g, target, count, "a label")]
    return view(g, apply(g, "embedding", pair, [], [*shape, 1]), shape)


def _equals(g: Graph, numbers: Value, count: int) -> Value:
    """Returns one-hot vectors for whole numbers from 1 to `count`, whose last axis has size 1."""
    distance = binary(g, "sub", numbers, torch.arange(1.0, count + 1))
    return unary(g, "relu", binary(g, "sub", 1, power(g, distance, 2)))


@rule("one_hot", exact=True)
def _one_hot(g: Graph, labels: Operand, result: Shape, **_: int) -> Value:
    """Builds one-hot vectors in the graph, so that the dataset stores only the labels.

    That saves much space when every pixel has a label.
    """
    if not isinstance(labels, Data):
        raise Unsupported("of labels that depend on the weights")
    classes = result[-1]
    pair = [torch.arange(1.0, classes + 1).view(-1, 1), indices(g, labels, classes, "a label")]
    return _equals(g, apply(g, "embedding", pair, [], [*result[:-1], 1]), classes)


def _token_losses(g: Graph, x: Value, labels: Value) -> Value:
    return view(g, apply(g, "token_losses", [x, labels], [], [prod(labels.shape)]), labels.shape)


def _uniform_losses(g: Graph, x: Value) -> Value:
    """Returns the cross-entropy against uniform labels: that of class 0, plus a linear term."""
    first = _token_losses(g, x, _iota(g, 1, x.shape[:-1]))
    linear = binary(g, "sub", algebra.narrow(g, x, -1, 0, 1), algebra.mean(g, x, [-1]))
    return binary(g, "add", first, view(g, linear, first.shape))


def _classes_last(g: Graph, x: Operand) -> Value:
    if (rank := len(shape_of(x))) < 2:
        raise Unsupported("without a batch dimension")
    return algebra.permute(real(g, x), [0, *range(2, rank), 1])


def _expected_losses(g: Graph, x: Value, shares: Operand) -> Value:
    """Returns the cross-entropy against soft labels, where `shares` weights each class."""
    products = binary(g, "mul", softmax(g, x, -1, log=True), shares)
    return view(g, scale(g, total(g, products, [-1]), -1), x.shape[:-1])


def _by_labels(
    g: Graph, losses: Value, counted: Value, weights: Value | None, reduction: int
) -> Value:
    """Applies `reduction` to the losses of labels.

    A mean divides by the sum of `weights`, or without them by the number of labels that the loss
    node `counted` did not ignore.
    """
    if losses.shape:
        losses = _reduced(g, losses, _NONE if reduction == _NONE else _SUM)
    if reduction != _MEAN:
        return losses
    if weights is not None:
        return binary(g, "div", losses, _reduced(g, weights, _SUM))
    reciprocal = Value(g.add("reciprocal_count", [counted.node], [], [1]), [])
    mean = apply(g, "scale_by", [losses, reciprocal], [], [])
    g.means[mean.node] = algebra.stored(g, losses), counted.node
    return mean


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
    x = _classes_last(g, logits)
    classes = x.shape[-1]
    if shape_of(target) == shape_of(logits):
        shares = _classes_last(g, target)
        if label_smoothing:
            kept = scale(g, shares, 1 - label_smoothing)
            shares = binary(g, "add", kept, label_smoothing / classes)
        return _reduced(g, _expected_losses(g, x, _weighted(g, shares, weight)), reduction)
    labels = _labels(g, target, classes, ignore_index)
    if weight is None and not label_smoothing and reduction != _NONE:
        summed = apply(g, "cross_entropy", [x, labels], [], [])
        return _by_labels(g, summed, summed, None, reduction)
    counted = _token_losses(g, x, labels)
    weights = None if weight is None else _label_weights(g, target, weight, ignore_index)
    losses = _weighted(g, counted, weights)
    if label_smoothing:
        shares = _label_weights(g, target, torch.full([classes], label_smoothing), ignore_index)
        if weight is None:
            uniform = _uniform_losses(g, x)
        else:
            uniform = _expected_losses(g, x, scale(g, weight, 1 / classes))
        spread = binary(g, "mul", uniform, shares)
        losses = binary(g, "add", scale(g, losses, 1 - label_smoothing), spread)
    return _by_labels(g, losses, counted, weights, reduction)


@rule("nll_loss nll_loss_nd nll_loss2d")
def _nll(
    g: Graph, x: Operand, target: Operand, weight: Operand | None, reduction: int, ignore_index: int
) -> Value:
    logs = _classes_last(g, x)
    classes, logits = logs.shape[-1], argument(x, "softmax", 1)
    if logits is not None and logs.plain and logs.node.shape[-1] == classes:
        return _cross_entropy(g, logits, target, weight, reduction, ignore_index, 0)
    counted = _token_losses(g, logs, _labels(g, target, classes, ignore_index))
    numbers = _label_weights(g, target, torch.arange(1.0, classes + 1), ignore_index)
    chosen = binary(g, "mul", logs, _equals(g, view(g, numbers, [*numbers.shape, 1]), classes))
    losses = view(g, scale(g, total(g, chosen, [-1]), -1), numbers.shape)
    weights = None if weight is None else _label_weights(g, target, weight, ignore_index)
    return _by_labels(g, _weighted(g, losses, weights), counted, weights, reduction)
