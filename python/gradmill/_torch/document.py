"""Merges the graphs traced for two batch sizes into one graph.json that suits any batch size.

See docs/internals/format-graph.md.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import torch

from .._errors import Error, error
from .._library import Record
from .graph import Node, Number
from .translate import Translation

_TENSORS = ("parameters", "frozen", "constants")
_WITH_DIMS = ("fill", "iota", "reshape", "permute")
_TYPES = {torch.uint8: "u8", torch.int64: "u32", torch.float32: "f32"}
_RESERVED_NAMES = ("x", "y", "seed", "step", "loss", "count")
_NAME_BYTES_MAX = 120


def _batch_dependence_error(node: Node) -> Error:
    place = node.place
    return error(
        "UNSUPPORTED",
        f"{place.operation}, in {place.module} ({place.line}), depends on the batch size in a way "
        "that one graph cannot have: sizes must be linear in it, and constants the same for every "
        "sample",
    )


def _linear_fit(values: Sequence[float], sizes: Sequence[int]) -> list[float]:
    slope = (values[1] - values[0]) / (sizes[1] - sizes[0])
    start = values[0] - slope * sizes[0]
    return [0.0 if abs(start) < 1e-9 * abs(slope) else start, slope]


def _batch_size_formula(node: Node, values: Sequence[Number], sizes: Sequence[int]) -> Any:
    """Expresses an attribute or a dimension as a function of the batch size, from two values.

    It is constant or linear, except that a float which shrinks with the batch is assumed to be a
    mean's factor 1/n. The module `check` tests that assumption.
    """
    if values[0] == values[1]:
        return values[0]
    if isinstance(values[0], float):
        if 0 < abs(values[1]) < abs(values[0]):
            return [1.0, 0.0, *_linear_fit([1 / value for value in values], sizes)]
        return _linear_fit(values, sizes)
    start, slope = _linear_fit(values, sizes)
    if slope % 1 or slope < 0 or start + slope < 0:
        raise _batch_dependence_error(node)
    return [int(start), int(slope)]


def _check_same(small: Translation, large: Translation) -> None:
    numbers = {node: at for each in (small, large) for at, node in enumerate(each.nodes)}

    def outline(node: Node) -> object:
        shape = node.shape[1:] if node.op == "fields" else len(node.shape)
        return node.op, node.name, shape, [numbers[each] for each in node.inputs]

    # Both node lists end with the loss, so if their lengths differ, this loop finds a mismatch.
    for a, b in zip(small.nodes, large.nodes):
        if outline(a) != outline(b) or (a.op == "constants" and not a.content.equal(b.content)):
            raise _batch_dependence_error(a)
    if len(small.nodes) != len(large.nodes):
        raise _batch_dependence_error(small.loss)


def _divides_by_batch(small: Translation, large: Translation) -> bool:
    """Returns whether the graph divides by a value of the whole batch, as a weighted mean does.

    Such a divisor, which a masked mean has too, makes one sample's gradient depend on the others. A
    test on a few rows could miss that.
    """
    of_rows: set[Node] = set()
    of_batch: set[Node] = set()
    for other, node in zip(small.nodes, large.nodes):
        if node.op == "fields" or of_rows.intersection(node.inputs):
            of_rows.add(node)
            if other.shape == node.shape or of_batch.intersection(node.inputs):
                of_batch.add(node)
    return any(node.op == "div" and node.inputs[1] in of_batch for node in large.nodes)


class Document:
    """An exported graph. `graph` is its JSON, and `arrays` has the dtype and fields of x and y."""

    def __init__(self, small: Translation, large: Translation) -> None:
        _check_same(small, large)
        self.translation = large
        self.divides_by_batch = _divides_by_batch(small, large)
        self.notes = list(dict.fromkeys(node.note for node in large.nodes if node.note))
        self._sources = {op: [n for n in large.nodes if n.op == op] for op in (*_TENSORS, "fields")}
        self.arrays = self._arrays()
        self._names = self._tensor_names()
        fields = [(array, node) for array, (_, nodes) in self.arrays.items() for node in nodes]
        pairs = [pair for pair in zip(small.nodes, large.nodes) if pair[0].op not in self._sources]
        order = [*self._names, *(node for _, node in fields), *(node for _, node in pairs)]
        self._numbers = {node: at for at, node in enumerate(order)}
        sizes = small.graph.samples, large.graph.samples
        self.graph: Record = {
            "model_type": "gradmill-graph",
            "version": 1,
            **{op: [[self._names[n], n.shape] for n in self._sources[op]] for op in _TENSORS},
            **{array: dtype for array, (dtype, _) in self.arrays.items()},
            "fields": [[f"field.{at}", a, node.shape[1:]] for at, (a, node) in enumerate(fields)],
            "nodes": [self._node(a, b, sizes) for a, b in pairs],
            **self._outputs(),
        }

    def _arrays(self) -> dict[str, tuple[str, list[Node]]]:
        """Assigns the per-sample inputs to the two data arrays "x" and "y", one dtype in each."""
        by_type: dict[str, list[Node]] = {}
        for node in self._sources["fields"]:
            by_type.setdefault(_TYPES[node.content.example.dtype], []).append(node)
        if not by_type:
            raise error("USAGE", "the loss does not depend on the data")
        if len(by_type) == len(_TYPES):
            by_type["f32"] += by_type.pop("u8")
            self.notes.append(
                "Bytes are stored as f32, since the rows also have indices and floats."
            )
        return dict(zip(("x", "y"), [*by_type.items(), ("u8", [])]))

    def _tensor_names(self) -> dict[Node, str]:
        """Names the tensors. A name that the format forbids is replaced until `load_into`."""
        names = {}
        for at, node in enumerate(node for op in _TENSORS for node in self._sources[op]):
            fits = 0 < len(node.name.encode()) <= _NAME_BYTES_MAX
            taken = node.name in _RESERVED_NAMES or node.name.startswith(("tensor.", "field."))
            names[node] = node.name if fits and not taken else f"tensor.{at}"
        return names

    def _node(self, small: Node, large: Node, sizes: Sequence[int]) -> list[Any]:
        attrs = [_batch_size_formula(large, pair, sizes) for pair in zip(small.attrs, large.attrs)]
        dims = zip(small.shape, large.shape) if large.op in _WITH_DIMS else ()
        entry = [large.op, [self._numbers[node] for node in large.inputs], attrs]
        entry.append([_batch_size_formula(large, pair, sizes) for pair in dims])
        while not entry[-1]:
            entry.pop()
        return entry

    def _outputs(self) -> Record:
        made = self.translation
        nodes = {"loss": made.loss, "count": made.count}
        if made.classifier is not None:
            nodes.update(zip(("logits", "labels"), made.classifier.inputs))
        renamed = {
            name: node.name for node, name in self._names.items() if node.name not in ("", name)
        }
        outputs = {key: self._numbers[node] for key, node in nodes.items() if node is not None}
        return {**outputs, "pytorch": {"version": str(torch.__version__), "names": renamed}}

    def trained(self) -> dict[str, str]:
        """Maps each trained parameter's name in our files to its name in the PyTorch model."""
        return {self._names[node]: node.name for node in self._sources["parameters"]}

    def frozen(self) -> list[str]:
        """Returns the PyTorch names of the parameters that the graph uses but does not train."""
        return [node.name for node in self._sources["frozen"]]

    def tensors(self, weights: dict[str, torch.Tensor]) -> dict[str, torch.Tensor]:
        """Returns the tensors to write to model.safetensors, by name."""
        return {
            name: (weights[node.name] if node.name else node.content).detach().reshape(node.shape)
            for node, name in self._names.items()
        }
