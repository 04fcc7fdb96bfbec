"""Rules that translate indexing with tensors, whose indices may come from the data or the model."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import prod
from typing import Any

import torch

from . import algebra
from .algebra import binary, permute, real, scale, shape_of, view
from .functions import is_bool
from .graph import WHOLE_MAX, Data, Graph, Operand, Value, constant_of, require_rows
from .rules import rule
from .sizes import Shape, Unsupported, varies


def take(g: Graph, x: Operand, axis: int, ids: torch.Tensor, result: Shape) -> Value:
    """Indexes one axis with a constant tensor of indices, which may be the same for each sample."""
    shape, ids = shape_of(x), algebra.without_repeats(ids)
    flat = ids.flatten() % int(shape[axis]) if (ids < 0).any() else ids.flatten()
    y = algebra.gather(g, real(g, x), axis, flat)
    return algebra.broadcast(g, view(g, y, [*shape[:axis], *ids.shape, *shape[axis + 1 :]]), result)


def _positions(g: Graph, ids: Operand, size: Any) -> Value:
    """Returns indices as numbers from 0, which may still need broadcasting."""

    def check(given: torch.Tensor) -> torch.Tensor:
        good = (given >= -size) & (given < size)
        require_rows(good, f"an index is outside an axis of size {size}")
        return given

    if isinstance(ids, Data) and ids.reads_rows and not varies([size]):
        g.checks.append(ids.then(check))
    numbers = algebra.compact(g, ids)
    return binary(g, "add", numbers, scale(g, binary(g, "lt", numbers, 0), size))


def _flat(g: Graph, x: Value, positions: Mapping[int, Value]) -> tuple[Value, Value, list[int]]:
    """Views x as a matrix with a row for each position in the indexed axes.

    It returns that, the rows' numbers as u32, and the order of the axes in the matrix.
    """
    order = [*positions, *(axis for axis in range(len(x.shape)) if axis not in positions)]
    count = prod(x.shape[axis] for axis in positions)
    g.limit(count, WHOLE_MAX)
    numbers: Operand = 0
    for axis, ids in positions.items():
        numbers = binary(g, "add", ids, scale(g, numbers, x.shape[axis]) if numbers else 0)
    matrix = view(g, permute(x, order), [count, prod(x.shape) // count])
    return matrix, algebra.whole(g, numbers), order


def _looked_up(g: Graph, x: Value, positions: Mapping[int, Value]) -> Value:
    """The result has the axes of the indices, followed by those of x that are not indexed."""
    matrix, ids, order = _flat(g, x, positions)
    rest = [x.shape[axis] for axis in order[len(positions) :]]
    return Value(algebra.rows_at(g, matrix, ids).node, [*ids.shape, *rest])


@rule("index", exact=True)
def _index(g: Graph, x: Operand, indices: Sequence[Any], result: Shape) -> Value:
    given = {axis: ids for axis, ids in enumerate(indices) if ids is not None}
    if any(map(is_bool, given.values())):
        raise Unsupported("with a mask; multiply by the mask instead, and divide by its sum")
    first = min(given)
    if len(given) == 1 and (ids := constant_of(given[first])) is not None:
        return take(g, x, first, ids, result)
    y, rank = real(g, x), max(len(shape_of(ids)) for ids in given.values())
    positions = {axis: _positions(g, ids, y.shape[axis]) for axis, ids in given.items()}
    y = _looked_up(g, y, {axis: algebra.with_rank(g, ids, rank) for axis, ids in positions.items()})
    if max(given) - first < len(given):  # Adjacent indices keep their place among the axes.
        y = permute(
            y, [*range(rank, rank + first), *range(rank), *range(rank + first, len(result))]
        )
    return algebra.broadcast(g, y, result)


@rule("index_select", exact=True)
def _index_select(g: Graph, x: Operand, dim: int, index: Operand, result: Shape) -> Value:
    return _index(g, x, [*[None] * (dim % len(result)), index], result)


def _along(g: Graph, x: Value, dim: int, index: Operand, shape: Shape) -> dict[int, Value]:
    """Returns the positions that `gather` reads in x for a result of this shape.

    The axes along which the index only repeats are left out, so that whole rows are moved. The
    positions have only the other axes.
    """
    ids = algebra.with_rank(g, _positions(g, index, x.shape[dim]), len(shape))
    axes = [axis for axis, size in enumerate(ids.shape) if axis == dim or size != 1]
    dims = [shape[axis] for axis in axes]
    positions = {
        axis: view(g, algebra.iota(g, shape[axis]), algebra.resized([1] * len(axes), at, dims[at]))
        for at, axis in enumerate(axes)
    }
    own = view(g, ids, [ids.shape[axis] for axis in axes])
    return {**positions, dim: algebra.broadcast(g, own, dims)}


def _cropped(g: Graph, x: Value, shape: Shape, but: int = -1) -> Value:
    for axis, size in enumerate(shape):
        x = x if axis == but else algebra.narrow(g, x, axis, 0, size)
    return x


@rule("gather", exact=True)
def _gather(g: Graph, x: Operand, dim: int, index: Operand, result: Shape) -> Value:
    dim %= len(result)
    y = _cropped(g, real(g, x), result, dim)
    positions = _along(g, y, dim, index, result)
    order = [*positions, *(axis for axis in range(len(result)) if axis not in positions)]
    return algebra.unpermuted(_looked_up(g, y, positions), order)


@rule("take_along_dim", exact=True)
def _take_along(g: Graph, x: Operand, indices: Operand, dim: int | None, result: Shape) -> Value:
    if dim is None:
        raise Unsupported("without dim")
    y = algebra.broadcast(g, real(g, x), algebra.resized(result, dim, shape_of(x)[dim]))
    return _gather(g, y, dim, indices, result)


def _scattered(g: Graph, x: Value, dim: int, index: Operand, source: Value) -> Value:
    """Returns a tensor of x's shape with the sums of the elements that go to each place."""
    if algebra.resized(source.shape, dim, x.shape[dim]) != x.shape:
        raise Unsupported("with an index that covers only a part of the other axes")
    matrix, ids, order = _flat(g, x, _along(g, x, dim, index, source.shape))
    rows = view(g, permute(source, order), [*ids.shape, matrix.shape[1]])
    sums = algebra.apply(g, "embedding_grad", [ids, rows], matrix.shape[:1], matrix.shape)
    return algebra.unpermuted(Value(sums.node, [x.shape[axis] for axis in order]), order)


@rule("scatter_add", whole=True)
def _scatter_add(g: Graph, x: Operand, dim: int, index: Operand, src: Operand) -> Value:
    source = _cropped(g, real(g, src), shape_of(index))
    return binary(g, "add", _scattered(g, real(g, x), dim % len(source.shape), index, source), x)


@rule("index_add", whole=True)
def _index_add(g: Graph, x: Operand, dim: int, index: Operand, source: Operand) -> Value:
    y = real(g, source)
    ids = view(g, real(g, index), algebra.resized([1] * len(y.shape), dim, y.shape[dim]))
    return binary(g, "add", _scattered(g, real(g, x), dim % len(y.shape), ids, y), x)


@rule("scatter", whole=True)
def _scatter(g: Graph, x: Operand, dim: int, index: Operand, value: Any = None) -> Value:
    if value is None:
        raise Unsupported("of a tensor")
    ones = algebra.fill(g, 1, shape_of(index))
    hits = _scattered(g, real(g, x), dim % len(ones.shape), index, ones)
    return algebra.where(g, binary(g, "gt", hits, 0), value, x)


@rule("one_hot", exact=True)
def one_hot(g: Graph, labels: Operand, result: Shape, **_: int) -> Value:
    """Builds one-hot vectors in the graph, so that the dataset stores only the labels.

    That saves much space when every pixel has a label.
    """
    numbers = algebra.unary(g, "convert", indices(g, labels, result[-1], "a label"), [0])
    return binary(g, "eq", view(g, numbers, [*result[:-1], 1]), algebra.iota(g, result[-1]))


def indices(g: Graph, data: Operand, limit: Any, what: str, ignored: int | None = None) -> Value:
    """Returns indices as u32, in which `ignored` is 0xffffffff.

    Those of a row are stored so, after a check that they are below `limit`.
    """
    if not (isinstance(data, Data) and data.reads_rows and data.is_per_sample) or varies([limit]):
        if ignored is not None:
            data = algebra.where(g, binary(g, "eq", data, ignored), -1, data)
        return algebra.whole(g, data)

    def checked(ids: torch.Tensor) -> torch.Tensor:
        ids = ids.long()
        left_out = torch.zeros_like(ids, dtype=torch.bool) if ignored is None else ids == ignored
        if not (good := left_out | ((ids >= 0) & (ids < limit))).all():
            require_rows(
                good, f"{what} is {ids[~good][0]}, but the model has only 0 to {limit - 1}"
            )
        return ids.masked_fill(left_out, 0xFFFFFFFF)

    stored = data.converted(checked, limit=limit, ignored=ignored)
    return g.once((data, limit, ignored), lambda: algebra.field(g, stored))


@rule("embedding")
def _embedding(g: Graph, table: Operand, padding_idx: int, result: Shape, **rest: Any) -> Value:
    ids = rest["indices"]
    if rest["scale_grad_by_freq"] or rest["sparse"]:
        raise Unsupported("with scale_grad_by_freq or sparse")
    if (fixed := constant_of(ids)) is not None and not (fixed == padding_idx).any():
        return take(g, table, 0, fixed, result)
    field = indices(g, ids, shape_of(table)[0], "an index of an embedding")
    y = algebra.rows_at(g, real(g, table), field)
    if padding_idx >= 0 and y.node.trained:
        y = algebra.apply(g, "padding", [y, field], [padding_idx, 0], y.shape)
    return Value(y.node, result)
