"""The table of rules that translate PyTorch's operations, and the rules for shapes and sums.

To translate another ATen operation, write a function under `@rule("name")`. It gets the graph, the
operation's first argument, and any other arguments that it declares under their names in the
operation's schema. An undeclared argument must have its default value, or the operation is refused,
unless the rule takes `**_`. A rule may also declare `result`, which is the result's shape or a list
of shapes, and `call`, which runs the operation in PyTorch on another first argument and
with changed keywords, and `result_type`. Any size or number may be a `Formula`.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from math import prod
from typing import Any, TypeVar

import torch

from . import algebra
from .algebra import binary, real, scale, shape_of, view
from .graph import Graph, Operand, Value
from .sizes import Number, Shape, Unsupported, broadcast_shapes, larger

_Rule = TypeVar("_Rule", bound=Callable[..., Any])

RULES: dict[str, Callable[..., Any]] = {}
# The operations that give the same numbers on f32, which the graph uses, as on integers and bools.
EXACT: set[str] = set()
# The operations that do so on integers, as long as those are at most 2^24.
WHOLE: set[str] = set()
# The operations whose result jumps, so that it may depend on how their operands were rounded.
JUMPING: set[str] = set()


def rule(
    names: str, *, exact: bool = False, whole: bool = False, jumps: bool = False
) -> Callable[[_Rule], _Rule]:
    def enter(function: _Rule) -> _Rule:
        RULES.update(dict.fromkeys(names.split(), function))
        for chosen, kind in ((exact, EXACT), (whole, WHOLE), (jumps, JUMPING)):
            kind.update(names.split() if chosen else ())
        return function

    return enter


@rule("alias clone contiguous to_dense lift_fresh_copy requires_grad", exact=True)
def identity(g: Graph, x: Operand, **_: Any) -> Value:
    # A new Value drops the class Flags, so converted booleans count as numbers.
    y = algebra.compact(g, x)
    return algebra.broadcast(g, Value(y.node, y.shape, y.order), shape_of(x))


rule("detach", whole=True)(algebra.detach)


@rule(
    "view view_as _unsafe_view reshape reshape_as flatten unflatten squeeze unsqueeze", exact=True
)
def _view(g: Graph, x: Operand, result: Shape, **_: Any) -> Value:
    return view(g, real(g, x), result)


@rule("expand expand_as broadcast_to", exact=True)
def _expand(g: Graph, x: Operand, result: Shape, **_: Any) -> Value:
    return algebra.broadcast(g, algebra.compact(g, x), result)


@rule("repeat tile", exact=True)
def _repeat(g: Graph, x: Operand, result: Shape, **_: Any) -> Value:
    y = algebra.with_rank(g, real(g, x), len(result))
    for axis, size in enumerate(result):
        if y.shape[axis] not in (1, size):
            single = view(g, y, [*y.shape[:axis], 1, *y.shape[axis:]])
            shape = algebra.resized(single.shape, axis, size // y.shape[axis])
            copies = algebra.broadcast(g, algebra.plain(g, single), shape)
            y = view(g, copies, algebra.resized(y.shape, axis, size))
    return algebra.broadcast(g, y, result)


@rule("repeat_interleave", exact=True)
def _repeat_interleave(g: Graph, x: Operand, repeats: Any, dim: int | None, **_: Any) -> Value:
    if not isinstance(repeats, int):
        raise Unsupported("with a tensor of counts")
    y = real(g, x)
    return algebra.repeat_each(
        g, view(g, y, [prod(y.shape)]) if dim is None else y, dim or 0, repeats
    )


@rule("permute transpose swapaxes movedim t numpy_T mT", exact=True)
def _permute(g: Graph, x: Operand, call: Callable[..., torch.Tensor], **_: Any) -> Value:
    """Finds the permutation by running the operation on a tensor whose axes have sizes 2, 3, ..."""
    marked = torch.empty([axis + 2 for axis in range(len(shape_of(x)))], device="meta")
    return algebra.permute(real(g, x), [size - 2 for size in call(marked).shape])


def _position(index: Any, size: Any) -> Any:
    return larger(size + index, 0) if index < 0 else index


@rule("slice narrow", exact=True)
def _slice(
    g: Graph, x: Operand, dim: int, start: Any, result: Shape, step: int = 1, **_: Any
) -> Value:
    first = _position(start or 0, shape_of(x)[dim])
    if step == 1:
        return algebra.narrow(g, real(g, x), dim, first, result[dim])
    return algebra.gather(g, real(g, x), dim, torch.arange(int(result[dim])) * step + int(first))


@rule("select", exact=True)
def _select(g: Graph, x: Operand, dim: int, index: int, result: Shape) -> Value:
    first = shape_of(x)[dim] + index if index < 0 else index
    return view(g, algebra.narrow(g, real(g, x), dim, first, 1), result)


@rule("roll", exact=True)
def _roll(g: Graph, x: Operand, shifts: Sequence[Any], dims: Sequence[int], result: Shape) -> Value:
    y = real(g, x) if dims else view(g, real(g, x), [prod(result)])
    for axis, shift in zip(dims or [0], shifts):
        size = y.shape[axis]
        if (moved := shift % size) != 0:
            parts = (size - moved, moved), (0, size - moved)
            y = algebra.concat(g, [algebra.narrow(g, y, axis, *part) for part in parts], axis)
    return view(g, y, result)


@rule("flip", exact=True)
def _flip(g: Graph, x: Operand, dims: Sequence[int]) -> Value:
    y = real(g, x)
    for axis in dims:
        y = algebra.gather(g, y, axis, torch.arange(int(y.shape[axis])).flip(0))
    return y


@rule("split split_with_sizes chunk unbind", exact=True)
def _split(g: Graph, x: Operand, dim: int, result: Sequence[Shape], **_: Any) -> list[Value]:
    whole = real(g, x)
    sizes = [prod(shape) * whole.shape[dim] // prod(whole.shape) for shape in result]
    parts = zip(itertools.accumulate(sizes, initial=0), sizes, result)
    return [view(g, algebra.narrow(g, whole, dim, at, size), shape) for at, size, shape in parts]


@rule("cat concat", exact=True)
def _cat(g: Graph, parts: Sequence[Operand], dim: int) -> Value:
    return algebra.concat(g, [real(g, x) for x in parts if prod(shape_of(x))], dim)


@rule("stack", exact=True)
def _stack(g: Graph, parts: Sequence[Operand], dim: int, result: Shape) -> Value:
    each = algebra.resized(result, dim, 1)
    return algebra.concat(g, [view(g, real(g, x), each) for x in parts], dim)


@rule("pad constant_pad_nd", exact=True)
def _pad(
    g: Graph, x: Operand, pad: Sequence[int], value: Number | None, mode: str = "constant"
) -> Value:
    y = real(g, x)
    for at in range(0, len(pad), 2):
        axis = -1 - at // 2
        if mode == "constant":
            y = algebra.pad(g, y, axis, pad[at], pad[at + 1], value or 0)
        else:
            positions = torch.arange(int(y.shape[axis])).double().view(1, -1)
            ids = torch.nn.functional.pad(positions, list(pad[at : at + 2]), mode)
            y = algebra.gather(g, y, axis, ids[0].long())
    return y


@rule("arange", whole=True)
def _arange(g: Graph, first: Any, result: Shape, end: Any = None, step: Any = 1) -> Value:
    return binary(g, "add", scale(g, algebra.iota(g, result[0]), step), 0 if end is None else first)


@rule("full new_full full_like", exact=True)
def _full(g: Graph, _x: Any, fill_value: Number, result: Shape, **_: Any) -> Value:
    return algebra.broadcast(g, algebra.fill(g, fill_value, []), result)


def _diagonals(g: Graph, rows: Any, cols: Any) -> Value:
    """Returns a matrix that has the number of its diagonal in each element."""
    return binary(g, "sub", algebra.iota(g, cols), view(g, algebra.iota(g, rows), [rows, 1]))


@rule("eye", exact=True)
def _eye(g: Graph, _n: Any, result: Shape, **_: Any) -> Value:
    return binary(g, "eq", _diagonals(g, *result), 0)


@rule("tril", exact=True)
def _tril(g: Graph, x: Operand, diagonal: int, result: Shape) -> Value:
    return binary(g, "keep", x, binary(g, "le", _diagonals(g, *result[-2:]), diagonal))


@rule("triu", exact=True)
def _triu(g: Graph, x: Operand, diagonal: int, result: Shape) -> Value:
    return binary(g, "keep", x, binary(g, "ge", _diagonals(g, *result[-2:]), diagonal))


@rule("diagonal diag", exact=True)
def _diagonal(g: Graph, x: Operand, result: Shape, dim1: int = 0, dim2: int = 1) -> Value:
    y = real(g, x)
    if len(result) > len(y.shape):
        return binary(g, "keep", y, _eye(g, 0, result))
    pair = [dim1 % len(y.shape), dim2 % len(y.shape)]
    y = algebra.permute(y, [*(axis for axis in range(len(y.shape)) if axis not in pair), *pair])
    y = algebra.narrow(g, y, -2, 0, result[-1])
    return view(g, algebra.total(g, binary(g, "keep", y, _eye(g, 0, y.shape[-2:])), [-1]), result)


@rule("fill_diagonal", exact=True)
def _fill_diagonal(g: Graph, x: Operand, fill_value: Number, result: Shape) -> Value:
    if len(result) != 2:
        raise Unsupported("of more than a matrix")
    return algebra.where(g, _eye(g, 0, result), fill_value, x)


@rule("sum", exact=True)
def _sum(g: Graph, x: Operand, result: Shape, dim: Shape | None = None, **_: Any) -> Value:
    return view(g, algebra.total(g, real(g, x), dim), result)


@rule("mean")
def _mean(g: Graph, x: Operand, result: Shape, dim: Shape | None = None, **_: Any) -> Value:
    return view(g, algebra.mean(g, real(g, x), dim), result)


def _is_stored_transposed(x: Value) -> bool:
    """Returns whether x's matrices are stored transposed, which matmul can read without a copy."""
    return not x.plain and _last_axes_swapped(x).plain


def _last_axes_swapped(x: Value) -> Value:
    return algebra.permute(x, [*range(len(x.shape) - 2), -1, -2])


@rule("matmul mm bmm")
def matmul(
    g: Graph, x: Operand, result: Shape, other: Operand | None = None, mat2: Operand | None = None
) -> Value:
    a, b = real(g, x), real(g, mat2 if other is None else other)
    a = view(g, a, [1, *a.shape]) if len(a.shape) == 1 else a
    b = view(g, b, [*b.shape, 1]) if len(b.shape) == 1 else b
    batched = len(b.shape) > 2
    outer = broadcast_shapes(a.shape[:-2], b.shape[:-2])
    if batched:
        a, b = (algebra.broadcast(g, each, outer + each.shape[-2:]) for each in (a, b))
    flip_a, flip_b = _is_stored_transposed(a) and (batched or not outer), _is_stored_transposed(b)
    pair = [_last_axes_swapped(a) if flip_a else a, _last_axes_swapped(b) if flip_b else b]
    attrs = [int(flip_a), int(flip_b), int(batched)]
    y = algebra.apply(g, "matmul", pair, attrs, [*outer, a.shape[-2], b.shape[-1]])
    return Value(y.node, result)


@rule("addmm")
def _addmm(g: Graph, bias: Operand, mat1: Operand, mat2: Operand, result: Shape) -> Value:
    return binary(g, "add", matmul(g, mat1, result, mat2), bias)


@rule("baddbmm")
def _baddbmm(
    g: Graph, x: Operand, batch1: Operand, batch2: Operand, beta: float, alpha: float, result: Shape
) -> Value:
    product = scale(g, matmul(g, batch1, result, batch2), alpha)
    return binary(g, "add", product, scale(g, x, beta)) if beta else product


def _subscripts(equation: str, ranks: Sequence[int]) -> tuple[list[str], str]:
    """Parses an einsum equation into the axis letters of each operand and of the result.

    The axes that "..." stands for get digits.
    """
    inputs, arrow, output = equation.replace(" ", "").partition("->")
    terms = inputs.split(",")
    hidden = [rank - len(term.replace("...", "")) for term, rank in zip(terms, ranks)]
    digits = "0123456789"[: max(hidden)]
    if not arrow:
        output = "..." + "".join(sorted(c for c in inputs if c.isalpha() and inputs.count(c) == 1))
    terms = [term.replace("...", digits[len(digits) - n :]) for term, n in zip(terms, hidden)]
    return terms, output.replace("...", digits)


def _product(g: Graph, a: Value, left: str, b: Value, right: str, kept: str) -> tuple[Value, str]:
    """Multiplies two operands of einsum, and sums over the shared axes that are not kept."""
    sizes = dict(zip(left, a.shape))
    sizes.update((c, max(size, sizes.get(c, 1))) for c, size in zip(right, b.shape))
    batch = [c for c in left if c in right and c in kept]
    inner = [c for c in left if c in right and c not in kept]
    rows, cols = [c for c in left if c not in right], [c for c in right if c not in left]

    def matrices(x: Value, letters: str, *sides: list[str]) -> Value:
        x = algebra.broadcast(g, x, [sizes[c] for c in letters])
        x = algebra.permute(x, [letters.index(c) for c in itertools.chain(batch, *sides)])
        return view(g, x, x.shape[: len(batch)] + [prod(sizes[c] for c in side) for side in sides])

    letters = "".join(batch + rows + cols)
    shape = [sizes[c] for c in letters]
    return matmul(
        g, matrices(a, left, rows, inner), shape, matrices(b, right, inner, cols)
    ), letters


@rule("einsum")
def einsum(g: Graph, equation: str, tensors: Sequence[Operand], result: Shape, **_: Any) -> Value:
    terms, output = _subscripts(equation, [len(shape_of(x)) for x in tensors])
    if any(len(set(term)) < len(term) for term in terms):
        raise Unsupported("with a diagonal")
    y, letters = real(g, tensors[0]), terms[0]
    for at in range(1, len(terms)):
        kept = output + "".join(terms[at + 1 :])
        y, letters = _product(g, y, letters, real(g, tensors[at]), terms[at], kept)
    summed = [axis for axis, c in enumerate(letters) if c not in output]
    y = algebra.total(g, y, summed) if summed else y
    return view(g, algebra.permute(y, [*map(letters.index, output), *summed]), result)
