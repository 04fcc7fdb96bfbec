"""The table of rules that translate PyTorch's operations, and the rules for shapes and arithmetic.

To translate another ATen operation, write a function under `@rule("name")`. It gets the graph, the
operation's first argument, and any other arguments that it declares under their names in the
operation's schema. An undeclared argument must have its default value, or the operation is refused,
unless the rule takes `**_`. A rule may also declare `result`, which is the result's shape or a list
of shapes, and `call`, which runs the operation in PyTorch on another first argument.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable, Sequence
from math import prod
from typing import Any, TypeVar

import torch

from . import algebra
from .algebra import binary, real, scale, shape_of, unary, view
from .graph import Data, Flags, Graph, Number, Operand, Shape, Unsupported, Value

_Rule = TypeVar("_Rule", bound=Callable[..., Any])

_LOGARITHM_STEPS = (47, 23.3, 11.3, 5.2, 2, 2, 2, 2)

RULES: dict[str, Callable[..., Any]] = {}
# The operations that give the same numbers on f32, which the graph uses, as on integers and bools.
EXACT: set[str] = set()


def rule(names: str, *, exact: bool = False) -> Callable[[_Rule], _Rule]:
    def enter(function: _Rule) -> _Rule:
        RULES.update(dict.fromkeys(names.split(), function))
        EXACT.update(names.split() if exact else ())
        return function

    return enter


@rule("alias clone contiguous", exact=True)
@rule("to _to_copy type_as")
def _identity(g: Graph, x: Operand, **_: Any) -> Value:
    y = real(g, x)
    # A new Value drops the class Flags, so converted booleans count as numbers.
    return Value(y.node, y.shape, y.order)


@rule("detach")
def detach(g: Graph, x: Operand) -> Value:
    """Stops the gradient with the operation `padding`, by marking every row as padding (id 0)."""
    value = real(g, x)
    if not value.node.trained:
        return value
    rows = Value(value.node, [1, *value.node.shape])
    ids = Value(g.add("iota", [], [1], rows.shape[:-1]), rows.shape[:-1])
    node = algebra.apply(g, "padding", [rows, ids], [0, 0], rows.shape).node
    node.trained = False
    return Value(node, value.shape, value.order)


@rule(
    "view view_as _unsafe_view reshape reshape_as flatten unflatten squeeze unsqueeze", exact=True
)
def _view(g: Graph, x: Operand, result: Shape, **_: Any) -> Value:
    return view(g, real(g, x), result)


@rule("expand expand_as broadcast_to", exact=True)
def _expand(g: Graph, x: Operand, result: Shape, **_: Any) -> Value:
    return algebra.broadcast(g, algebra.compact(g, x), result)


@rule("repeat", exact=True)
def _repeat(g: Graph, x: Operand, repeats: Shape, result: Shape) -> Value:
    y = view(g, real(g, x), [1] * (len(repeats) - len(shape_of(x))) + shape_of(x))
    for axis, count in enumerate(repeats):
        if y.shape[axis] > 1:
            y = algebra.concat(g, [y] * count, axis)
    return algebra.broadcast(g, y, result)


@rule("permute transpose swapaxes movedim t numpy_T mT", exact=True)
def _permute(g: Graph, x: Operand, call: Callable[..., torch.Tensor], **_: Any) -> Value:
    """Finds the permutation by running the operation on a tensor whose axes have sizes 2, 3, ..."""
    marked = torch.empty([axis + 2 for axis in range(len(shape_of(x)))], device="meta")
    return algebra.permute(real(g, x), [size - 2 for size in call(marked).shape])


@rule("slice", exact=True)
def _slice(g: Graph, x: Operand, dim: int, start: int | None, end: int | None) -> Value:
    kept = range(shape_of(x)[dim])[start:end]
    return algebra.narrow(g, real(g, x), dim, kept.start, len(kept))


@rule("select", exact=True)
def _select(g: Graph, x: Operand, dim: int, index: int, result: Shape) -> Value:
    return view(g, algebra.narrow(g, real(g, x), dim, index % shape_of(x)[dim], 1), result)


def take(g: Graph, x: Operand, axis: int, ids: torch.Tensor, result: Shape) -> Value:
    """Indexes one axis with a constant tensor of indices, which may be the same for each sample."""
    shape, ids = shape_of(x), algebra.without_repeats(ids)
    y = algebra.gather(g, real(g, x), axis, (ids.flatten() % shape[axis]).tolist())
    return algebra.broadcast(g, view(g, y, [*shape[:axis], *ids.shape, *shape[axis + 1 :]]), result)


@rule("index")
def _index(g: Graph, x: Operand, indices: Sequence[Any], result: Shape) -> Value:
    (axis, ids), *others = [(axis, ids) for axis, ids in enumerate(indices) if ids is not None]
    if others or not torch.is_tensor(ids) or ids.dtype in (torch.bool, torch.uint8):
        raise Unsupported("with other indices than one constant tensor of integers")
    return take(g, x, axis, ids, result)


@rule("split split_with_sizes chunk unbind")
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


@rule("pad constant_pad_nd")
def _pad(g: Graph, x: Operand, pad: Sequence[int], value: Number | None) -> Value:
    y = real(g, x)
    for at in range(0, len(pad), 2):
        y = algebra.pad(g, y, -1 - at // 2, pad[at], pad[at + 1], value or 0)
    return y


@rule("add")
def _add(g: Graph, x: Operand, other: Operand, alpha: Number) -> Value:
    return binary(g, "add", x, other if alpha == 1 else scale(g, other, alpha))


@rule("sub")
def _sub(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "sub", x, other)


@rule("rsub")
def _rsub(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "sub", other, x)


@rule("mul")
def _mul(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "mul", x, other)


@rule("div")
def _div(g: Graph, x: Operand, other: Operand) -> Value:
    return binary(g, "div", x, other)


@rule("reciprocal")
def _reciprocal(g: Graph, x: Operand) -> Value:
    return binary(g, "div", 1, x)


@rule("neg")
def _neg(g: Graph, x: Operand) -> Value:
    return scale(g, x, -1)


@rule("pow square")
def power(g: Graph, x: Operand, exponent: Operand = 2) -> Value:
    if not isinstance(exponent, (int, float)) or exponent not in (1, 2, 3, 4):
        raise Unsupported("with an exponent other than 1, 2, 3 or 4")
    return real(g, x) if exponent == 1 else binary(g, "mul", power(g, x, exponent - 1), x)


def _activation(op: str) -> Callable[[Graph, Operand], Value]:
    return lambda g, x: unary(g, op, x)


for _op in ("relu", "silu", "sigmoid", "tanh", "exp", "softplus"):
    rule(_op)(_activation(_op))


@rule("gelu")
def _gelu(g: Graph, x: Operand, approximate: str) -> Value:
    return unary(g, "gelu_tanh" if approximate == "tanh" else "gelu", x)


@rule("leaky_relu")
def _leaky_relu(g: Graph, x: Operand, negative_slope: float) -> Value:
    positive = scale(g, unary(g, "relu", x), 1 - negative_slope)
    return binary(g, "add", positive, scale(g, x, negative_slope))


@rule("abs")
def absolute(g: Graph, x: Operand) -> Value:
    return binary(g, "add", unary(g, "relu", x), unary(g, "relu", scale(g, x, -1)))


@rule("clamp clamp_min clamp_max")
def _clamp(g: Graph, x: Operand, min: Operand | None = None, max: Operand | None = None) -> Value:
    y = real(g, x) if min is None else algebra.maximum(g, x, min)
    return y if max is None else algebra.minimum(g, y, max)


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


def log_sigmoid(g: Graph, x: Operand) -> Value:
    return scale(g, unary(g, "softplus", scale(g, x, -1)), -1)


def argument(x: Operand, op: str, *attrs: Number) -> Value | None:
    """If x is a view of the output of `op` with `attrs`, returns the same view of its input."""
    if isinstance(x, Value) and x.node.op == op and list(x.node.attrs) == list(attrs):
        return Value(x.node.inputs[0], x.shape, x.order)
    return None


def logarithm(g: Graph, x: Value) -> Value:
    """Computes log(x), for x from about 1e-33 to 1e33, by solving exp(y) = x iteratively.

    Programs have no logarithm operation. With q = x / exp(y), (q - 1) / (q + 1) is the tanh of half
    the error in y. The first steps add large multiples of it to bisect the range of f32, and the
    last add twice it, which is Halley's method. The result is NaN unless x is positive.
    """
    if (scores := argument(x, "softmax", 0)) is not None:
        return unary(g, "softmax", scores, [1])
    if (scores := argument(x, "sigmoid")) is not None:
        return log_sigmoid(g, scores)
    x, y, one = unary(g, "relu", x), algebra.fill(g, 0, x.shape), algebra.fill(g, 1, x.shape)
    for step in _LOGARITHM_STEPS:
        q = binary(g, "mul", x, unary(g, "exp", scale(g, y, -1)))
        error = binary(g, "div", binary(g, "sub", q, one), binary(g, "add", q, one))
        y = binary(g, "add", scale(g, error, step), y)
    return y


@rule("log")
def _log(g: Graph, x: Operand) -> Value:
    if not isinstance(x, Value):
        raise Unsupported("of data")  # PyTorch then computes it during the export, with -inf for 0.
    return logarithm(g, x)


rule("log_sigmoid")(log_sigmoid)


def is_positive(g: Graph, x: Operand) -> Value:
    """Returns 1 where x >= 2^-126 and 0 where x <= 0. In both ranges the gradient is zero."""
    large = unary(g, "relu", scale(g, x, 2.0**126))
    return binary(g, "sub", 1, unary(g, "relu", binary(g, "sub", 1, large)))


def _comparison(name: str) -> Callable[[Graph, Operand, Operand], Flags]:
    def compare(g: Graph, x: Operand, other: Operand) -> Flags:
        is_mask = name in ("eq", "ne") and isinstance(other, (int, float)) and other == 0
        if not (is_mask or isinstance(x, Value) or isinstance(other, Value)):
            # PyTorch then compares the data during the export, with its own rounding.
            raise Unsupported("of data")
        excess = binary(g, "sub", *((other, x) if name in ("lt", "ge") else (x, other)))
        y = is_positive(g, absolute(g, excess) if name in ("eq", "ne") else excess)
        return Flags.of(binary(g, "sub", 1, y) if name in ("eq", "ge", "le") else y)

    return compare


for _op in ("eq", "ne", "gt", "ge", "lt", "le"):
    rule(_op, exact=True)(_comparison(_op))


def is_bool(x: Operand) -> bool:
    example = x.example if isinstance(x, Data) else x
    return isinstance(x, Flags) or getattr(example, "dtype", None) == torch.bool


@rule("__invert__ bitwise_not logical_not", exact=True)
def _not(g: Graph, x: Operand) -> Operand:
    """Negates a mask in the graph, so that the dataset stores only the masks it is built from."""
    if not is_bool(x):
        raise Unsupported("of numbers")
    if not isinstance(x, (Value, Data)):
        return torch.logical_not(x)
    return Flags.of(binary(g, "sub", 1, x))


@rule("__and__ bitwise_and logical_and", exact=True)
def _and(g: Graph, x: Operand, other: Operand) -> Flags:
    if not (is_bool(x) and is_bool(other)):
        raise Unsupported("of numbers")
    return Flags.of(binary(g, "mul", x, other))


@rule("__or__ bitwise_or logical_or", exact=True)
def _or(g: Graph, x: Operand, other: Operand) -> Operand:
    return _not(g, _and(g, _not(g, x), _not(g, other)))


def _only_where(g: Graph, x: Operand, flags: Operand) -> Value:
    """Returns x where `flags` is 1, and 0 elsewhere.

    Input data may be NaN where it is masked out, so it is selected with relu_grad instead of being
    multiplied. That operation has no gradient, so other values are multiplied.
    """
    if not isinstance(x, Data):
        return binary(g, "mul", x, flags)
    shape = torch.broadcast_shapes(shape_of(x), shape_of(flags))
    pair = [algebra.broadcast(g, algebra.compact(g, each), shape) for each in (flags, x)]
    return algebra.apply(g, "relu_grad", pair, [], shape)


@rule("masked_fill")
def masked_fill(g: Graph, x: Operand, mask: Operand, value: Operand) -> Value:
    return binary(g, "add", _only_where(g, x, _not(g, mask)), _only_where(g, value, mask))


@rule("where")
def _where(g: Graph, condition: Operand, **rest: Operand) -> Value:
    return masked_fill(g, rest["other"], condition, rest["self"])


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
    outer = list(torch.broadcast_shapes(a.shape[:-2], b.shape[:-2]))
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
