"""Keeps a graph from computing the padding of texts.

The tokens of a task are packed into one matrix for all that works token by token, and are spread
over padded rows for the rest. Padded positions then have arbitrary values. The comparison with
PyTorch proves that the loss does not read them, since their gradient must be exactly 0.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import prod
from typing import Any

import torch

from . import algebra, sizes
from .algebra import apply, binary, iota, reshaped, rows_at, scale, total, unary, view, whole
from .graph import WHOLE_MAX, Data, Graph, Node, Value
from .rows import Batch

_MASKS_MAX = 8
# These operations work token by token. The number says how many of their first operands have a row
# for each token.
_TOKEN_OPERANDS = {
    **dict.fromkeys(("add", "sub", "mul", "div", "watch"), 2),
    **dict.fromkeys(("matmul", "layernorm", "rmsnorm", "add_row", "scale", "scale_by"), 1),
    **dict.fromkeys(("relu", "gelu", "gelu_tanh", "silu", "sigmoid", "tanh", "softplus"), 1),
    **dict.fromkeys(("exp", "power", "dropout", "slice_cols", "sum_cols", "combine"), 1),
}


class PaddingIsRead(Exception):
    """The graph skips padding, but the loss may depend on it."""


def _ends_with_padding(hidden: torch.Tensor) -> bool:
    return bool((hidden[:, :-1] <= hidden[:, 1:]).all())


def can_skip(g: Graph, hidden: Any) -> bool:
    """Returns whether attention may give any values to the queries at these hidden keys."""
    if not (g.skips_padding and isinstance(hidden, Data) and hidden.shape[0] == g.samples):
        return False
    seen = hidden.on(g.compared)
    if not (seen.any() and _ends_with_padding(seen)):
        return False
    g.paddings += [hidden] * (hidden not in g.paddings)
    return True


def check_rows(g: Graph, batch: Batch) -> None:
    """Raises PaddingIsRead unless the padding that attention skips is like the compared rows'."""
    for data in g.paddings:
        hidden, seen = data.on(batch), data.on(g.compared)
        if not _ends_with_padding(hidden):
            raise PaddingIsRead("some rows have it before their end")
        for column, compared in zip(batch.columns, g.compared.columns):
            if column.shape[1:2] == hidden.shape[1:]:
                usual = compared[seen].flatten()[0]
                if (compared[seen] == usual).all() and (column[hidden] != usual).any():
                    raise PaddingIsRead("some rows have other values in it")


def watched(g: Graph, x: Value, hidden: Value) -> Value:
    """Marks the rows of x that have arbitrary values.

    While the graph is compared, they get a multiple of a parameter that is 0. Its gradient shows
    whether anything reads them.
    """
    probe = g.once("watch", lambda: g.add("parameters", [], [], [1], content=torch.zeros(1)))
    weights = torch.arange(1.0, int(x.shape[-1]) + 1).cos()
    marks = binary(g, "mul", view(g, hidden, [*x.shape[:-1], 1]), Value(probe, []))
    y = apply(g, "watch", [x, binary(g, "mul", marks, weights)], [], x.shape)
    y.node.trained = x.node.trained
    return y


def _column(g: Graph, x: Value) -> Value:
    return view(g, x, [prod(x.shape), 1])


class Turn:
    """Rotates the rows of a batch so that their padding comes first, and back."""

    def __init__(self, g: Graph, hidden: Data) -> None:
        samples, length = hidden.shape
        g.limit(samples * length, WHOLE_MAX)
        self._g, spare = g, total(g, algebra.real(g, hidden), [1])
        starts = scale(g, _column(g, iota(g, samples)), length)

        def rotated(shift: Value) -> Value:
            places = binary(g, "add", iota(g, length), shift)
            wrapped = binary(g, "sub", places, scale(g, binary(g, "ge", places, length), length))
            return whole(g, binary(g, "add", wrapped, starts))

        self._forth, self._back = rotated(binary(g, "sub", length, spare)), rotated(spare)
        self.first_keys = whole(g, algebra.broadcast(g, spare, hidden.shape))

    def _moved(self, x: Value, ids: Value) -> Value:
        return rows_at(self._g, view(self._g, x, [prod(ids.shape), x.shape[-1]]), ids)

    def to_front(self, x: Value) -> Value:
        return self._moved(x, self._forth)

    def back(self, x: Value) -> Value:
        return self._moved(x, self._back)


def _fill_of(column: torch.Tensor) -> torch.Tensor:
    """Guesses a column's padding: 0 for a mask, and else the last value of its plainest row."""
    rows = column.flatten(1)
    if ((rows == 0) | (rows == 1)).all():
        return rows[:, -1].min()
    return rows[(rows != rows[:, -1:]).sum(1).argmin(), -1]


def _token_masks(g: Graph, probes: tuple[Batch, Batch]) -> list[Data]:
    """Returns a mask for each length of whole-numbered columns that has padding.

    A position is padding if from there on all columns of that length have their usual last value.
    """
    columns = g.compared.columns
    lengths = {x.shape[1] for x in columns if x.dim() == 2 and not x.is_floating_point()}
    masks = []
    for length in sorted(lengths):
        chosen = [at for at, x in enumerate(columns) if x.shape[1:2] == (length,)]
        fills = {at: _fill_of(columns[at]) for at in chosen}

        def compute(batch: Batch, fills: Any = fills, length: int = length) -> torch.Tensor:
            used = torch.zeros(len(batch), length, dtype=torch.bool)
            for at, fill in fills.items():
                used |= (batch.columns[at] != fill).reshape(len(batch), length, -1).any(2)
            used[:, 0] = True
            return used.flip(1).cummax(1).values.flip(1).byte()

        mask = Data(compute, probes, [g.samples, length])
        masks += [mask] * (int(mask.on(g.compared).sum()) < 0.9 * len(g.compared) * length)
    return masks[:_MASKS_MAX]


class _Packer:
    """Rewrites a graph for one mask. Its nodes keep their identity, and so do its outputs."""

    def __init__(self, g: Graph, mask: Data) -> None:
        self._g, self._grid, self._count = g, tuple(mask.shape), prod(mask.shape)
        self._room = sizes.tokens(len(g.masks))
        self._packed: dict[Node, Node] = {}
        self._spread: set[Node] = set()  # These are computed packed, and only looked up.
        self.mask = algebra.field(g, mask)
        lengths, order = total(g, self.mask, [1]), iota(g, g.samples)
        earlier = binary(g, "lt", order, _column(g, order))
        starts = total(g, binary(g, "keep", view(g, lengths, [g.samples]), earlier), [1])
        self._slots = binary(g, "keep", binary(g, "add", iota(g, self._grid[1]), starts), self.mask)
        self._slot_ids = whole(g, self._slots)
        places = binary(g, "keep", view(g, iota(g, self._count), self._grid), self.mask)
        self._places, self._taken = whole(g, self._by_slot(places)), self._by_slot(self.mask)
        self._hidden = binary(g, "eq", self.mask, 0)

    def _by_slot(self, x: Value) -> Value:
        rows = view(self._g, x, [*self._grid, 1])
        sums = apply(
            self._g, "embedding_grad", [self._slot_ids, rows], [self._room], [self._room, 1]
        )
        return Value(sums.node, [self._room])

    def _width(self, node: Node) -> Any:
        """Returns a node's elements for each token, or None unless it has a row for each."""
        if node.shape in (self._grid, (self._count,)):
            return 1
        return node.shape[-1] if node.shape[:-1] in (self._grid, (self._count,)) else None

    def _rows(self, node: Node) -> Node:
        g, width = self._g, self._width(node)
        if node not in self._packed:
            self._packed[node] = rows_at(g, Value(node, [self._count, width]), self._places).node
        return reshaped(g, self._packed[node], [self._room, width])

    def _indices(self, node: Node, spare: int) -> Value:
        """Packs a u32 for each token. The slots that no token takes get `spare`."""
        g = self._g
        numbers = _column(g, unary(g, "convert", Value(node, self._grid), [0]))
        packed = view(g, rows_at(g, numbers, self._places), [self._room])
        return whole(g, algebra.where(g, self._taken, packed, spare))

    def _operands(self, node: Node) -> int:
        """Returns how many operands are packed, or 0 if the node is better left as it is."""
        count = _TOKEN_OPERANDS.get(node.op, 0)
        if not count or self._width(node) is None or self._width(node.inputs[0]) is None:
            return 0
        if node.op == "matmul":
            return int(not (node.attrs[0] or node.attrs[2]) and len(node.shape) > 1)
        if node.op == "combine":
            size, narrow = prod(node.inputs[1].shape), node.attrs[2]
            if list(node.attrs[:2]) != [1, 1] or node.shape[:-1] not in (
                self._grid,
                (self._count,),
            ):
                return 0
            each = 1 if narrow else node.shape[-1]
            count = 1 if size == each else 2 * (self._width(node.inputs[1]) == each)
        elif node.op in ("layernorm", "rmsnorm", "add_row", "slice_cols", "sum_cols"):
            count = int(self._width(node.inputs[0]) != 1)
        # A product with a mask must make the padding 0, so it is packed only if both factors are.
        which = all if node.op in ("mul", "combine") else any
        return count if count and which(x in self._spread for x in node.inputs[:count]) else 0

    def _pack(self, node: Node) -> Node | None:
        """Returns the node's packed form, or None."""
        g, inputs = self._g, node.inputs
        if node.op == "reshape" and inputs[0] in self._spread:
            return self._packed[inputs[0]] if self._width(node) == self._width(inputs[0]) else None
        if (
            node.op == "embedding"
            and inputs[1].shape == self._grid
            and inputs[0] not in self._spread
        ):
            return rows_at(g, Value(inputs[0], inputs[0].shape), self._indices(inputs[1], 0)).node
        if not (count := self._operands(node)):
            return None
        operands = [*map(self._rows, inputs[:count]), *inputs[count:]]
        shape = [self._room] if node.op == "sum_cols" else [self._room, self._width(node)]
        packed = g.add(node.op, operands, node.attrs, shape, note=node.note)
        packed.trained = node.trained
        return packed

    def _shortcut(self, node: Node) -> None:
        """Lets a lookup or a cross-entropy read packed rows without spreading them first."""
        g, (source, ids) = self._g, node.inputs
        if node.op == "cross_entropy" and prod(ids.shape) == self._count:
            node.inputs = [self._rows(source), algebra.stored(g, self._indices(ids, -1))]
        elif node.op == "embedding" and ids.shape == self._grid:
            slots, hidden = (
                rows_at(g, _column(g, x), Value(ids, ids.shape))
                for x in (self._slots, self._hidden)
            )
            self._look_up(node, self._rows(source), whole(g, view(g, slots, self._grid)), hidden)

    def _look_up(self, node: Node, packed: Node, slots: Value, hidden: Value) -> None:
        g = self._g
        rows = rows_at(g, Value(packed, [self._room, self._width(node)]), slots)
        node.op, node.inputs, node.attrs = "reshape", [watched(g, rows, hidden).node], []
        node.note = ""

    def rewrite(self, node: Node) -> None:
        self._g.place = node.place
        if (packed := self._pack(node)) is not None:
            self._packed[node] = packed
            self._spread.add(node)
            self._look_up(node, packed, self._slot_ids, self._hidden)
        elif node.op in ("embedding", "cross_entropy") and node.inputs[0] in self._spread:
            self._shortcut(node)


def pack(g: Graph, probes: tuple[Batch, Batch], outputs: Sequence[Node]) -> None:
    for mask in _token_masks(g, probes):
        nodes, grid = g.needed(outputs), tuple(mask.shape)
        if any(node.op == "matmul" and node.shape[:-1] == grid for node in nodes):
            g.limit(prod(grid), WHOLE_MAX)
            # Nodes that were made earlier are not reused, since they might come too late.
            g.restart()
            packer = _Packer(g, mask)
            for node in nodes:
                packer.rewrite(node)
                g.nodes.append(node)
            g.masks.append(packer.mask.node)
