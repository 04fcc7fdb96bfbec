"""The graph being built for one batch size, and the kinds of operands that translation rules use.

An operand is a `Value` if the graph computes it, `Data` if it depends only on the dataset's rows,
and otherwise a constant tensor or number. PyTorch precomputes Data while the dataset is written, so
masks, positions and shifted labels need no operation of ours.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar, Union

import torch

from .rows import Batch

Shape = Sequence[int]
Number = Union[int, float]

_T = TypeVar("_T")


class Unsupported(Exception):
    """An operation cannot be exported. The message is appended to the operation's name."""


class BadRow(Exception):
    """The row at `position` of a batch cannot be stored."""

    def __init__(self, position: int, message: str) -> None:
        super().__init__(message)
        self.position = position


def require_rows(good: torch.Tensor, message: str) -> None:
    """Raises BadRow for the first row with a false flag. `good` has the batch as its first axis."""
    if not good.all():
        raise BadRow(int((~good).nonzero()[0, 0]), message)


@dataclass(frozen=True)
class Place:
    """The module and source line at which the model calls an operation, for error messages."""

    operation: str = ""
    module: str = ""
    line: str = ""


@dataclass(eq=False)
class Node:
    """A node of the graph: an operation of op.def, or an input.

    The inputs' `op` is "parameters", "frozen", "constants" or "fields" (per-sample data). The op
    "refused" stands in for an operation that could not be translated.
    """

    op: str
    inputs: Sequence[Node]
    attrs: Sequence[Number]
    shape: tuple[int, ...]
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
    """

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
        return cls(x.node, x.shape, x.order)


@dataclass(eq=False)
class Data:
    """A value that `compute` derives from a batch of the dataset.

    `example` is its value for the first of the `probes`. If the graph could compute it from
    `sources` instead, `translate` adds the nodes for that. If it is just a copy of one column's
    elements, `reading` holds the checks that a federated site makes on them; otherwise it is None.
    """

    compute: Callable[[Batch], Any]
    probes: tuple[Batch, Batch]
    sources: Sequence[Data] = ()
    translate: Callable[[], Any] | None = None
    # This is set if the model writes an infinity into the value, as in an attention mask.
    may_be_infinite: bool = False
    reading: dict[str, Any] | None = None

    def on(self, batch: Batch) -> Any:
        if self not in batch.computed:
            try:
                batch.computed[self] = self.compute(batch)
            except BadRow as bad:
                raise batch.error(bad.position, str(bad)) from None
        return batch.computed[self]

    @property
    def example(self) -> Any:
        return self.on(self.probes[0])

    @property
    def shape(self) -> list[int]:
        return list(getattr(self.example, "shape", ()))  # Tensor.item() gives a plain number.

    def then(self, function: Callable[[torch.Tensor], torch.Tensor]) -> Data:
        def compute(batch: Batch) -> torch.Tensor:
            return function(self.on(batch))

        return Data(compute, self.probes, may_be_infinite=self.may_be_infinite)

    def converted(self, function: Callable[[torch.Tensor], torch.Tensor], **checks: Any) -> Data:
        """Applies `function` like `then`, but keeps the result readable by federated sites.

        `function` must do no more than a site does when it reads the column with these `checks`.
        """
        reading = None if self.reading is None else {**self.reading, **checks}
        return replace(self.then(function), reading=reading)

    def is_per_sample(self) -> bool:
        """Returns whether the value splits into one part per row, so that it can be stored by row.

        The second probe batch is the first shifted by one row, so the parts must shift likewise.
        """
        first, second = (self.on(batch) for batch in self.probes)
        rows = len(self.probes[0].indices)
        if not torch.is_tensor(first) or first.shape != second.shape or first.numel() % rows:
            return False
        return agree(first.reshape(rows, -1)[1:], second.reshape(rows, -1)[:-1])


def agree(a: torch.Tensor, b: torch.Tensor) -> bool:
    """Compares tensors, with a tolerance for floats since rounding may vary with batch position."""
    if a.is_floating_point():
        return bool(torch.allclose(a, b, rtol=1e-4, atol=1e-5, equal_nan=True))
    return bool(torch.equal(a, b))


Operand = Union[Value, Data, torch.Tensor, Number]


def then(x: Operand, function: Callable[[torch.Tensor], torch.Tensor]) -> Any:
    """Applies a PyTorch function to Data or to a constant, and returns the same kind of operand."""
    if isinstance(x, Value):
        raise Unsupported("with indices or a mask that depend on the weights")
    return x.then(function) if isinstance(x, Data) else function(torch.as_tensor(x))


@dataclass
class Graph:
    samples: int
    nodes: list[Node] = field(default_factory=list)
    place: Place = Place()
    # Federated sites run no PyTorch code, so their graph computes all that it can by itself.
    federated: bool = False
    # Maps a mean cross-entropy's node to the node of its sum and the node that counts its labels.
    means: dict[Node, tuple[Node, Node]] = field(default_factory=dict)
    _made: dict[Hashable, Any] = field(default_factory=dict)

    def once(self, key: Hashable, make: Callable[[], _T]) -> _T:
        if key not in self._made:
            self._made[key] = make()
        result: _T = self._made[key]
        return result

    def has_made(self, key: Hashable) -> bool:
        return key in self._made

    def add(
        self, op: str, inputs: Sequence[Node], attrs: Sequence[Number], shape: Shape, **more: Any
    ) -> Node:
        if not all(map(math.isfinite, attrs)):
            raise Unsupported("with an infinite number")
        trained = op == "parameters" or any(node.trained for node in inputs)
        self.nodes.append(
            Node(op, inputs, attrs, tuple(shape) or (1,), self.place, trained, **more)
        )
        return self.nodes[-1]

    def needed(self, outputs: Iterable[Node]) -> list[Node]:
        """Returns the nodes that the outputs depend on, in graph order."""
        found = set(outputs)
        for node in reversed(self.nodes):
            if node in found:
                found.update(node.inputs)
        return [node for node in self.nodes if node in found]
