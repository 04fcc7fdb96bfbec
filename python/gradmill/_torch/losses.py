"""Rules that translate PyTorch's loss functions."""

from __future__ import annotations

from math import prod
from string import ascii_letters

from . import algebra
from .algebra import apply, binary, detach, real, scale, shape_of, total, unary, view
from .functions import absolute, argument, logarithm, norm, power, softmax
from .graph import Data, Graph, Operand, Value
from .indexing import indices
from .layers import direction
from .rules import einsum, rule
from .sizes import Shape, Unsupported, broadcast_shapes

_NONE, _MEAN, _SUM = range(3)  # These are ATen's numbers for `reduction`.


def _judged(g: Graph, measure: str, scores: Operand, target: Operand) -> None:
    if isinstance(scores, Value) and isinstance(target, Data) and scores.shape == target.dims:
        g.predictions.append((measure, scores, target))


def _error(g: Graph, x: Operand, target: Operand) -> Value:
    _judged(g, "regression", x, target)
    return binary(g, "sub", x, target)


def _reduced(g: Graph, losses: Value, reduction: int) -> Value:
    if reduction == _NONE:
        return losses
    return view(g, (algebra.mean if reduction == _MEAN else total)(g, losses), [])


def _weighted(g: Graph, losses: Value, weight: Operand | None) -> Value:
    return losses if weight is None else binary(g, "mul", losses, weight)


@rule("mse_loss")
def _mse(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, power(g, _error(g, x, target), 2), reduction)


@rule("l1_loss")
def _l1(g: Graph, x: Operand, target: Operand, reduction: int) -> Value:
    return _reduced(g, absolute(g, _error(g, x, target)), reduction)


@rule("huber_loss")
def _huber(g: Graph, x: Operand, target: Operand, reduction: int, delta: float) -> Value:
    distance = absolute(g, _error(g, x, target))
    near = algebra.clamp(g, distance, None, delta)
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
    shape = broadcast_shapes(shape_of(x1), shape_of(x2))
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
    alike = binary(g, "mul", binary(g, "sub", 1, cosine), binary(g, "eq", target, 1))
    excess = unary(g, "relu", binary(g, "sub", cosine, margin))
    unlike = binary(g, "mul", excess, binary(g, "eq", target, -1))
    return _reduced(g, binary(g, "add", alike, unlike), reduction)


@rule("pairwise_distance")
def _distance(g: Graph, x1: Operand, x2: Operand, p: float, eps: float, result: Shape) -> Value:
    return norm(g, binary(g, "add", binary(g, "sub", x1, x2), eps), p, [-1], result)


@rule("cdist")
def _distances(g: Graph, x1: Operand, x2: Operand, p: float, result: Shape, **_: int) -> Value:
    a, b = real(g, x1), real(g, x2)
    a, b = (
        view(g, a, [*a.shape[:-1], 1, a.shape[-1]]),
        view(g, b, [*b.shape[:-2], 1, *b.shape[-2:]]),
    )
    return norm(g, binary(g, "sub", a, b), p, [-1], result)


@rule("triplet_margin_loss")
def _triplet(
    g: Graph,
    anchor: Operand,
    positive: Operand,
    negative: Operand,
    margin: float,
    p: float,
    eps: float,
    reduction: int,
) -> Value:
    near, far = (_distance(g, anchor, x, p, eps, shape_of(x)[:-1]) for x in (positive, negative))
    excess = binary(g, "add", binary(g, "sub", near, far), margin)
    return _reduced(g, algebra.clamp(g, excess, 0, None), reduction)


@rule("margin_ranking_loss")
def _ranking(
    g: Graph, x: Operand, input2: Operand, target: Operand, margin: float, reduction: int
) -> Value:
    excess = binary(g, "add", binary(g, "mul", binary(g, "sub", input2, x), target), margin)
    return _reduced(g, algebra.clamp(g, excess, 0, None), reduction)


@rule("broadcast_tensors", exact=True)
def _broadcast_tensors(g: Graph, parts: list[Operand], result: list[Shape]) -> list[Operand]:
    return [
        x if shape_of(x) == shape else algebra.broadcast(g, algebra.compact(g, x), shape)
        for x, shape in zip(parts, result)
    ]


@rule("binary_cross_entropy_with_logits")
def _binary_with_logits(
    g: Graph,
    x: Operand,
    target: Operand,
    weight: Operand | None,
    pos_weight: Operand | None,
    reduction: int,
) -> Value:
    _judged(g, "binary", unary(g, "sigmoid", x), target)
    positive = binary(g, "mul", unary(g, "softplus", scale(g, x, -1)), target)
    positive = _weighted(g, positive, pos_weight)
    negative = binary(g, "mul", unary(g, "softplus", x), binary(g, "sub", 1, target))
    return _reduced(g, _weighted(g, binary(g, "add", positive, negative), weight), reduction)


@rule("binary_cross_entropy")
def _binary(g: Graph, x: Operand, target: Operand, weight: Operand | None, reduction: int) -> Value:
    """Translates binary cross-entropy. If x comes from a sigmoid, its logits are used instead,
    because they give the right loss even where the sigmoid has rounded to 1.

    PyTorch limits the logarithms and the gradient separately. So the loss is computed without a
    gradient, and a term whose value is 0 brings that.
    """
    if (logits := argument(x, "sigmoid")) is not None:
        return _binary_with_logits(g, logits, target, weight, None, reduction)
    _judged(g, "binary", x, target)
    p = detach(g, x)
    q = binary(g, "sub", 1, p)
    yes, no = (algebra.clamp(g, unary(g, "log", each), -100, None) for each in (p, q))
    logs = binary(
        g, "add", binary(g, "mul", yes, target), binary(g, "mul", no, binary(g, "sub", 1, target))
    )
    spread = algebra.clamp(g, binary(g, "mul", p, q), 1e-12, None)
    slope = binary(g, "div", binary(g, "sub", p, detach(g, target)), spread)
    losses = binary(g, "sub", binary(g, "mul", binary(g, "sub", x, p), slope), logs)
    return _reduced(g, _weighted(g, losses, weight), reduction)


@rule("kl_div")
def _kl_div(g: Graph, x: Operand, target: Operand, reduction: int, log_target: bool) -> Value:
    logs: Operand
    if log_target:
        logs, target = target, unary(g, "exp", target)
    elif argument(target, "softmax", 0) is not None:
        logs = logarithm(g, target)
    else:
        logs = unary(g, "log", algebra.where(g, binary(g, "eq", target, 0), 1, target))
    return _reduced(g, binary(g, "mul", binary(g, "sub", logs, x), target), reduction)


def _label_weights(g: Graph, labels: Value, weight: Operand) -> Value:
    """Looks up each label's class weight, or 0 for a label that is ignored."""
    classes = shape_of(weight)[0]
    table = view(g, algebra.pad(g, real(g, weight), 0, 0, 1, 0), [classes + 1, 1])
    ids = algebra.clamp(g, unary(g, "convert", labels, [0]), None, classes)
    return view(g, algebra.rows_at(g, table, algebra.whole(g, ids)), labels.shape)


def _token_losses(g: Graph, x: Value, labels: Value) -> Value:
    return view(g, apply(g, "token_losses", [x, labels], [], [prod(labels.shape)]), labels.shape)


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
    labels = indices(g, target, classes, "a label", ignore_index)
    if weight is None and not label_smoothing and reduction != _NONE:
        summed = apply(g, "cross_entropy", [x, labels], [], [])
        return _by_labels(g, summed, summed, None, reduction)
    counted = _token_losses(g, x, labels)
    weights = None if weight is None else _label_weights(g, labels, weight)
    losses = _weighted(g, counted, weights)
    if label_smoothing:
        shares = _label_weights(g, labels, algebra.fill(g, label_smoothing, [classes]))
        uniform = _expected_losses(g, x, scale(g, 1 if weight is None else weight, 1 / classes))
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
    labels = indices(g, target, classes, "a label", ignore_index)
    counted = _token_losses(g, logs, labels)
    numbers = view(g, unary(g, "convert", labels, [0]), [*labels.shape, 1])
    chosen = binary(g, "keep", logs, binary(g, "eq", numbers, algebra.iota(g, classes)))
    losses = view(g, scale(g, total(g, chosen, [-1]), -1), labels.shape)
    weights = None if weight is None else _label_weights(g, labels, weight)
    return _by_labels(g, _weighted(g, losses, weights), counted, weights, reduction)
