"""The graph being built for one batch size, and the kinds of operands that translation rules use.

An operand is a `Value` if the graph computes it, `Data` if it depends only on the dataset's rows,
and otherwise a constant tensor or number. PyTorch precomputes Data while the dataset is written, so
masks, positions and shifted labels need no operation of ours.
"""

from __future__ import annotations

import bisect
import functools
import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar, Union

import torch

from . import sizes
from .rows import Batch
from .sizes import Formula, Number, Shape, Unsupported

_T = TypeVar("_T")
_WITHOUT_GRADIENT = ("convert", "floor", "compare", "argmax")
# The graph computes whole numbers in f32, which is exact up to this one.
WHOLE_MAX = 1 << 24
CUMULATIVE = -1.0  # In a trace, this momentum stands for None, which averages all batches.


class BadRow(Exception):
    """A batch cannot be stored because of the element at `position` among `count`."""

    def __init__(self, position: int, count: int, message: str) -> None:
        super().__init__(message)
        self.position, self.count = position, count


def require_rows(good: torch.Tensor, message: str) -> None:
    """Raises BadRow for the first row with a false flag. `good` has the batch as its first axis."""
    if not good.all():
        raise BadRow(int((~good).flatten().nonzero()[0]), good.numel(), message)


@dataclass(frozen=True)
class Place:
    """The module and source line at which the model calls an operation, for error messages."""

    operation: str = ""
    module: str = ""
    line: str = ""

    def __str__(self) -> str:
        return f"in {self.module}" + (f" ({self.line})" if self.line else "")


@dataclass(eq=False)
class Node:
    """A node of the graph: an operation of op.def, or an input.

    The inputs' `op` is "parameters", "frozen", "constants" or "fields" (per-sample data). The op
    "refused" stands in for an operation that could not be translated. The ops "draw" and "watch"
    stand for their first input, and differ from it only while the graph is compared with PyTorch.
    """

    op: str
    inputs: Sequence[Node]
    attrs: Sequence[Number]
    shape: tuple[Any, ...]
    place: Place
    trained: bool  # The node depends on a trained parameter.
    note: str = ""  # how the node differs from PyTorch's operation, or why it is refused
    name: str = ""  # a parameter's name in the model, or empty
    content: Any = None  # a constant's tensor, or a field's Data

    @property
    def origin(self) -> Node:
        return self.inputs[0] if self.op == "reshape" else self


class Value:
    """A view of a node's elements in another shape. `order` lists the axes in storage order.

    Views and permutations only create a new Value, so those around attention cancel at no cost.
    If the Value was broadcast, `source` is what it repeats.
    """

    source: Value | None = None

    def __init__(self, node: Node, shape: Shape, order: Iterable[int] = ()) -> None:
        self.node = node
        self.shape = list(shape)
        long = [axis for axis in order if shape[axis] != 1]
        self.plain = long == sorted(long)
        short = [axis for axis, size in enumerate(shape) if size == 1]
        self.order = list(range(len(shape))) if self.plain else short + long


class Flags(Value):
    """The result of a comparison, as 0 and 1. No other Value stands for a tensor of bool."""

    @classmethod
    def of(cls, x: Value) -> Flags:
        flags = cls(x.node, x.shape, x.order)
        flags.source = x.source
        return flags


@dataclass(eq=False)
class Data:
    """A value that `compute` derives from a batch of the dataset.

    `example` is its value for the first of the `probes`. If the graph could compute it from
    `sources` instead, `translate` adds the nodes for that. If it is just a copy of one column's
    elements, `reading` holds the checks that a federated site makes on them; otherwise it is None.
    """

    compute: Callable[[Batch], Any]
    probes: tuple[Batch, Batch]
    dims: Shape | None  # This is None if the shape depends on the rows' values.
    sources: Sequence[Data] = ()
    translate: Callable[[], Any] | None = None
    # The graph might round otherwise than PyTorch, and so computes it only if it cannot be stored.
    last_resort: bool = False
    # This is set if the model writes an infinity into the value, as in an attention mask.
    may_be_infinite: bool = False
    reading: dict[str, Any] | None = None
    reads_rows: bool = True  # Otherwise it follows from the batch size alone.
    # It depends on the batch size or on a row's position in the batch, whatever the probes show.
    spans_batch: bool = False
    pools_rows: bool = False  # It depends on a value of all rows together, such as their maximum.

    def on(self, batch: Batch) -> Any:
        if self not in batch.computed:
            try:
                batch.computed[self] = self.compute(batch)
            except BadRow as bad:
                raise batch.error(bad.position * len(batch) // bad.count, str(bad)) from None
        return batch.computed[self]

    @property
    def example(self) -> Any:
        return self.on(self.probes[0])

    @property
    def shape(self) -> list[Any]:
        if self.dims is None:
            raise Unsupported("with a tensor whose shape Python takes from the data")
        return list(self.dims)

    def then(
        self, function: Callable[[torch.Tensor], torch.Tensor], shape: Shape | None = None
    ) -> Data:
        """Applies a function that keeps the shape, or that gives this one."""
        return replace(
            self,
            compute=lambda batch: function(self.on(batch)),
            dims=self.dims if shape is None else shape,
            sources=(),
            translate=None,
            reading=None,
        )

    def converted(self, function: Callable[[torch.Tensor], torch.Tensor], **checks: Any) -> Data:
        """Applies `function` like `then`, but keeps the result readable by federated sites.

        `function` must do no more than a site does when it reads the column with these `checks`.
        """
        reading = None if self.reading is None else {**self.reading, **checks}
        return replace(self.then(function), reading=reading)

    @functools.cached_property
    def constant(self) -> torch.Tensor | None:
        """If the value only repeats a constant along the batch, this is that constant."""
        if self.reads_rows or self.spans_batch or self.dims is None:
            return None
        values = [self.on(batch) for batch in self.probes]
        if not torch.is_tensor(values[0]):
            return None
        one = values[0][tuple(slice(1 if isinstance(n, Formula) else None) for n in self.dims)]
        return one if one.numel() and all((each == one).all() for each in values) else None

    @functools.cached_property
    def is_per_sample(self) -> bool:
        """Whether the value splits into one part per row, so that it can be stored by row.

        The second probe batch is the first shifted by one row, so the parts must shift likewise.
        """
        if self.spans_batch or self.pools_rows or self.dims is None:
            return False
        if not torch.is_tensor(self.example):
            return False
        if any(self.on(batch).numel() % len(batch) for batch in self.probes):
            return False
        first, second = (self.on(batch).reshape(len(batch), -1) for batch in self.probes)
        return first.shape[1] == second.shape[1] and agree(first[1:], second[: len(first) - 1])


def agree(a: torch.Tensor, b: torch.Tensor) -> bool:
    """Compares tensors, with a tolerance for floats since rounding may vary with batch position."""
    if a.is_floating_point():
        return bool(torch.allclose(a, b, rtol=1e-4, atol=1e-5, equal_nan=True))
    return bool(torch.equal(a, b))


Operand = Union[Value, Data, torch.Tensor, Number]


def then(
    x: Operand, function: Callable[[torch.Tensor], torch.Tensor], shape: Shape | None = None
) -> Any:
    """Applies a PyTorch function to Data or to a constant, and returns the same kind of operand."""
    if isinstance(x, Value):
        raise Unsupported("with indices or a mask that depend on the weights")
    return x.then(function, shape) if isinstance(x, Data) else function(torch.as_tensor(x))


def constant_of(x: Operand) -> torch.Tensor | None:
    """Returns a constant operand, with the size 1 along the batch, or None for another."""
    return x.constant if isinstance(x, Data) else x if isinstance(x, torch.Tensor) else None


@dataclass
class Graph:
    samples: Any  # This is BATCH, or the one batch size that the model was traced for.
    allowed: range  # the batch sizes for which the graph is the model
    compared: Batch  # the rows on which the graph will be compared with PyTorch
    # Federated sites run no PyTorch code, so their graph computes all that it can by itself.
    federated: bool = False
    # The graph may give padded positions any values, since the loss is assumed not to read them.
    skips_padding: bool = False
    nodes: list[Node] = field(default_factory=list)
    place: Place = field(default_factory=Place)
    # Maps a mean cross-entropy's node to the node of its sum and the node that counts its labels.
    means: dict[Node, tuple[Node, Node]] = field(default_factory=dict)
    # Maps each running statistic to the step that it takes.
    statistics: dict[Node, Value] = field(default_factory=dict)
    # The measure, the scores and the targets of each loss that `eval` could judge.
    predictions: list[tuple[str, Value, Data]] = field(default_factory=list)
    checks: list[Data] = field(default_factory=list)  # Computing these raises for a bad row.
    branches: list[tuple[Data, Place]] = field(default_factory=list)  # These must be true.
    paddings: list[Data] = field(default_factory=list)  # These are true where padding is skipped.
    masks: list[Node] = field(default_factory=list)  # the fields whose tokens are packed
    # While evaluation mode is translated, these are the fields of training mode not yet reused.
    offered: list[Node] = field(default_factory=list)
    _made: dict[Hashable, Any] = field(default_factory=dict)

    def once(self, key: Hashable, make: Callable[[], _T]) -> _T:
        if key not in self._made:
            self._made[key] = make()
        result: _T = self._made[key]
        return result

    def restart(self) -> None:
        """Lets a pass list the nodes anew. Only the parameter that watches padding is kept."""
        self._made = {key: node for key, node in self._made.items() if key == "watch"}
        self.nodes = list(self._made.values())

    def has_made(self, key: Hashable) -> bool:
        return key in self._made

    def add(
        self, op: str, inputs: Sequence[Node], attrs: Sequence[Number], shape: Shape, **more: Any
    ) -> Node:
        if any(isinstance(x, float) and not math.isfinite(x) for x in map(sizes.written, attrs)):
            raise Unsupported("with an infinite number")
        if 0 in shape:
            raise Unsupported("with an empty result")
        reads_trained = op not in _WITHOUT_GRADIENT and any(node.trained for node in inputs)
        trained = op == "parameters" or reads_trained
        self.nodes.append(
            Node(op, inputs, attrs, tuple(shape) or (1,), self.place, trained, **more)
        )
        return self.nodes[-1]

    def limit(self, size: Any, most: int) -> None:
        """Allows only the batch sizes for which a size that grows with them is at most `most`."""
        count = bisect.bisect_right(self.allowed, most, key=lambda n: sizes.at(size, n))
        if len(self.compared) not in self.allowed[:count]:
            raise Unsupported(f"over more than {most} elements")
        self.allowed = self.allowed[:count]

    def needed(self, outputs: Iterable[Node]) -> list[Node]:
        """Returns the nodes that the outputs depend on, in graph order."""
        found = set(outputs)
        for node in reversed(self.nodes):
            if node in found:
                found.update(node.inputs)
        return [node for node in dict.fromkeys(self.nodes) if node in found]
