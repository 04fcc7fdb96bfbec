"""Sizes and factors that depend on the batch size, as exact formulas."""

from __future__ import annotations

import functools
import itertools
import operator
from collections.abc import Callable, Sequence
from typing import Any, Union

import sympy
import torch


class Unsupported(Exception):
    """An operation cannot be exported. The message is appended to the operation's name."""


_BATCH = sympy.Symbol("batch", positive=True, integer=True)
# This prime stands in for the batch size where a rule only chooses between equal ways.
_LARGE = 1009
_DEPENDS = "with a size that depends on the batch's"


@functools.cache
def _value(expr: Any, samples: int) -> int | float:
    number = expr.xreplace(dict.fromkeys(expr.free_symbols, sympy.Integer(samples)))
    return int(number) if number.is_Integer else float(number)


def _made(expr: Any) -> Any:
    return Formula(expr) if expr.free_symbols else _value(expr, 1)


@functools.lru_cache(maxsize=None, typed=True)
def _applied(function: Callable[..., Any], *operands: Any) -> Any:
    exprs = (x.expr if isinstance(x, Formula) else sympy.sympify(x) for x in operands)
    return _made(sympy.expand(function(*exprs)))


def _floor_divide(a: Any, b: Any) -> Any:
    return sympy.floor(sympy.cancel(a / b))


def _remainder(a: Any, b: Any) -> Any:
    return a - b * _floor_divide(a, b)


def _method(function: Callable[..., Any], swapped: bool = False) -> Callable[[Any, Any], Any]:
    return lambda a, b: _applied(function, b, a) if swapped else _applied(function, a, b)


class Formula:
    """A function of the batch size.

    It cannot be used as an int or a float, so no rule can fix the batch size unnoticed. Two are
    equal if they are for all batch sizes, and are ordered as they are for a large one.
    """

    def __init__(self, expr: Any) -> None:
        self.expr = expr

    __add__ = __radd__ = _method(operator.add)
    __mul__ = __rmul__ = _method(operator.mul)
    __sub__, __rsub__ = _method(operator.sub), _method(operator.sub, True)
    __truediv__, __rtruediv__ = _method(operator.truediv), _method(operator.truediv, True)
    __floordiv__, __rfloordiv__ = _method(_floor_divide), _method(_floor_divide, True)
    __mod__, __rmod__ = _method(_remainder), _method(_remainder, True)
    __pow__ = _method(operator.pow)

    def __neg__(self) -> Any:
        return self * -1

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Formula) and bool(self.expr == other.expr)

    def __hash__(self) -> int:
        return hash(self.expr)

    def __lt__(self, other: Any) -> bool:
        return bool(typical(self) < typical(other))

    def __gt__(self, other: Any) -> bool:
        return bool(typical(self) > typical(other))

    def __index__(self) -> int:
        raise Unsupported(_DEPENDS)

    def __repr__(self) -> str:
        return str(self.expr)


BATCH = Formula(_BATCH)
Number = Union[int, float, Formula]
Shape = Sequence[Any]  # Each size is an int or a Formula.


def tokens(mask: int) -> Formula:
    """Returns the room that a task has for the tokens of a mask."""
    return Formula(sympy.Symbol(f"tokens {mask}", positive=True, integer=True))


def is_number(x: object) -> bool:
    return isinstance(x, (int, float, Formula))


def varies(shape: Shape) -> bool:
    return any(isinstance(size, Formula) for size in shape)


def at(x: Any, samples: int) -> Any:
    """Evaluates a formula, or those in a list, for a batch size."""
    if isinstance(x, list):
        return [at(each, samples) for each in x]
    return _value(x.expr, samples) if isinstance(x, Formula) else x


def typical(x: Any) -> Any:
    return at(x, _LARGE)


def larger(a: Any, b: Any) -> Any:
    return _applied(sympy.Max, a, b)


def broadcast_shapes(*shapes: Shape) -> list[Any]:
    axes = itertools.zip_longest(*map(reversed, shapes), fillvalue=1)
    return [next((size for size in sizes if size != 1), 1) for sizes in axes][::-1]


# These are the functions in PyTorch's symbolic sizes, by their names.
_FUNCTIONS: dict[str, Callable[..., Any]] = {
    **{name: getattr(sympy, name) for name in ("Add", "Mul", "Min", "Max")},
    **dict.fromkeys(("Pow", "FloatPow", "PowByNatural"), lambda a, b: a ** sympy.Rational(b)),
    **dict.fromkeys(("FloorDiv", "CleanDiv"), _floor_divide),
    **dict.fromkeys(("Mod", "PythonMod"), _remainder),
    **dict.fromkeys(("IntTrueDiv", "FloatTrueDiv"), operator.truediv),
    "ToFloat": operator.pos,
    "FloorToInt": sympy.floor,
    "OpaqueUnaryFn_sqrt": sympy.sqrt,
}


def _converted(expr: Any) -> Any:
    if expr.is_number:
        return expr
    if expr.is_Symbol and expr.name.startswith("s"):
        return _BATCH
    if expr.is_Symbol:
        raise Unsupported("with a result whose shape or value Python takes from the data")
    if (function := _FUNCTIONS.get(type(expr).__name__)) is None:
        raise Unsupported(_DEPENDS)
    try:
        return function(*map(_converted, expr.args))
    except TypeError:
        raise Unsupported(_DEPENDS) from None


@functools.cache
def _from_expr(expr: Any) -> Any:
    return _made(sympy.expand(_converted(expr)))


def traced(x: Any) -> Any:
    """Converts a number of a trace, in which only the batch size is symbolic."""
    return _from_expr(x.node.expr) if isinstance(x, (torch.SymInt, torch.SymFloat)) else x


def _joined(name: str, parts: Sequence[Any]) -> Any:
    return functools.reduce(lambda a, b: [name, a, b], parts)


@functools.cache
def _written(expr: Any) -> Any:
    if expr.is_number:
        return _value(expr, 1)
    if expr.is_Symbol and expr != _BATCH:
        return ["tokens", int(expr.name.split()[1])]
    start, rest = expr.as_coeff_Add()
    if (product := rest.as_coeff_Mul())[1] == _BATCH and sympy.denom(product[0]) == 1:
        return [_written(start), _written(product[0])]
    above, below = expr.as_numer_denom()
    if below != 1:  # Dividing last keeps whole results exact.
        return ["/", _written(above), _written(below)]
    if expr.is_Pow and (2 * expr.exp).is_Integer:
        base, (whole, half) = _written(expr.base), divmod(int(2 * expr.exp), 2)
        return _joined("*", [base] * whole + [["sqrt", base]] * half)
    names = {sympy.Add: "+", sympy.Mul: "*", sympy.Min: "min", sympy.Max: "max"}
    if expr.func in names:
        return _joined(names[expr.func], [_written(each) for each in expr.args])
    if expr.func == sympy.floor:
        return ["floor", _written(expr.args[0])]
    raise Unsupported(_DEPENDS)


def written(x: Number) -> Any:
    """Returns a number as graph.json has it."""
    return _written(x.expr) if isinstance(x, Formula) else x
