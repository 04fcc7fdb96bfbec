"""Writes a translated model as graph.json. See docs/internals/format-graph.md."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import torch

from .._errors import error
from .._library import Record
from . import sizes
from .graph import Node
from .parts import Part, Parts
from .step import Step
from .trace import SAMPLES_MAX

_TENSORS = ("parameters", "frozen", "constants")
_WITH_DIMS = "fill iota reshape permute repeat sum_axis resample conv_grad_x max_pool "
_WITH_DIMS += "random_uniform random_normal"
_TYPES = {torch.uint8: "u8", torch.int64: "u32", torch.float32: "f32"}
_RESERVED_NAMES = ("x", "y", "seed", "step", "loss", "count")
_NAME_BYTES_MAX = 120


class Document:
    """An exported graph. `graph` is its JSON, and `arrays` has the dtype and fields of x and y.

    With `compared`, it is only that part, with these results in place of its random draws, and with
    the parameter `watcher` that shows whether padding is read.
    """

    def __init__(
        self, step: Step, parts: Parts, compared: tuple[Part, Mapping[Node, Any]] | None = None
    ) -> None:
        self._step, self._parts, self._compared = step, parts, compared
        self._stand_ins = {
            node: replace(node, op="constants", inputs=[], shape=x.shape or (1,), content=x.float())
            for node, x in (compared[1] if compared else {}).items()
        }
        self.nodes = self._needed()
        self.notes = list(dict.fromkeys(node.note for node in self._noted if node.note))
        self._sources = {op: [n for n in self.nodes if n.op == op] for op in (*_TENSORS, "fields")}
        self.arrays = self._arrays()
        self._names = self._tensor_names()
        unnamed = (node for node in self._sources["parameters"] if not node.name)
        self.watcher = next((self._names[node] for node in unnamed), None)
        fields = [(array, node) for array, (_, nodes) in self.arrays.items() for node in nodes]
        computed = [node for node in self.nodes if node.op not in self._sources]
        order = [*self._names, *(node for _, node in fields), *computed]
        self._numbers = {node: at for at, node in enumerate(order)}
        renamed = {new: old.name for old, new in self._names.items() if old.name not in ("", new)}
        self.graph: Record = {
            "model_type": "gradmill-graph",
            "version": 3,
            **{op: [self._tensor(node) for node in self._sources[op]] for op in _TENSORS},
            **{array: dtype for array, (dtype, _) in self.arrays.items()},
            "fields": [[f"field.{at}", a, node.shape[1:]] for at, (a, node) in enumerate(fields)],
            "masks": [self._numbers[node] - len(self._names) for node in parts.graph.masks],
            "nodes": [self._node(node) for node in computed],
            "pytorch": {"version": str(torch.__version__), "names": renamed},
        }
        self.outputs_write()

    def _resolved(self, node: Node) -> Node:
        if node.op == "draw" or (node.op == "watch" and not self._compared):
            return self._stand_ins.get(node) or self._resolved(node.inputs[0])
        return node

    def _needed(self) -> list[Node]:
        g, part = self._parts.graph, self._compared and self._compared[0]
        ends = [part.loss, part.count or part.loss, *g.masks] if part else self._parts.outputs()
        self._noted = g.needed(ends)
        found = set(map(self._resolved, ends))
        for node in reversed(self._noted):
            if node in found:
                found.update(map(self._resolved, node.inputs))
        return [node for node in (*self._stand_ins.values(), *self._noted) if node in found]

    def _arrays(self) -> dict[str, tuple[str, list[Node]]]:
        """Assigns the per-sample inputs to the two data arrays "x" and "y", one dtype in each."""
        by_type: dict[str, list[Node]] = {}
        for node in self._sources["fields"]:
            by_type.setdefault(_TYPES[node.content.example.dtype], []).append(node)
        if not by_type:
            raise error("USAGE", "the loss does not depend on the data")
        if len(by_type) == len(_TYPES):
            by_type["f32"] += by_type.pop("u8")
            if any(x.dtype == torch.uint8 for x in self._parts.probes[0].columns):
                note = "Bytes are stored as f32, since the rows also have indices and floats."
                self.notes.append(note)
        return dict(zip(("x", "y"), [*by_type.items(), ("u8", [])]))

    def _tensor_names(self) -> dict[Node, str]:
        """Names the tensors. A name that the format forbids is replaced until `load_into`."""
        names = {}
        for at, node in enumerate(node for op in _TENSORS for node in self._sources[op]):
            fits = 0 < len(node.name.encode()) <= _NAME_BYTES_MAX
            taken = node.name in _RESERVED_NAMES or node.name.startswith(("tensor.", "field."))
            names[node] = node.name if fits and not taken else f"tensor.{at}"
        return names

    def _tensor(self, node: Node) -> list[Any]:
        entry = [self._names[node], node.shape]
        is_weight = node.op == "parameters" and node.name in self._step.weights
        is_spared = is_weight and len(node.shape) > 1 and not self._step.is_decayed(node.name)
        return [*entry, False] if is_spared else entry

    def _number(self, node: Node) -> int:
        return self._numbers[self._resolved(node)]

    def _node(self, node: Node) -> list[Any]:
        dims = node.shape if node.op in _WITH_DIMS.split() else ()
        entry = ["add" if node.op == "watch" else node.op, [self._number(x) for x in node.inputs]]
        entry += [[sizes.written(x) for x in numbers] for numbers in (node.attrs, dims)]
        while not entry[-1]:
            entry.pop()
        return entry

    def _part(self, part: Part) -> Record:
        allowed = self._parts.graph.allowed
        entry: Record = {name: self._number(node) for name, node in part.outputs().items()}
        entry["couples_samples"] = part.couples_samples
        if part.prediction is not None:
            entry["measure"] = part.prediction[0]
        if not part.takes_one_sample:
            entry["samples_min"] = allowed[0]
        if allowed[-1] < SAMPLES_MAX:
            entry["samples_max"] = allowed[-1]
        return entry

    def outputs_write(self) -> None:
        """Writes what the parts say of themselves, which changes as more of their rows are seen."""
        parts = self._parts
        if self._compared:
            part = self._compared[0]
            self.graph.update(
                loss=self._number(part.loss), count=part.count and self._number(part.count)
            )
            return
        self.graph.update(self._part(parts.training))
        if parts.steps:
            self.graph["statistics"] = [
                list(map(self._number, pair)) for pair in parts.steps.items()
            ]
        if parts.evaluation is not parts.training:
            self.graph["evaluation"] = self._part(parts.evaluation)

    def trained(self) -> dict[str, str]:
        """Maps each trained parameter's name in our files to its name in the PyTorch model."""
        nodes = (node for node in self._sources["parameters"] if node.name in self._step.weights)
        return {self._names[node]: node.name for node in nodes}

    def frozen(self) -> list[str]:
        """Returns the PyTorch names of the parameters that the graph uses but does not train."""
        return [node.name for node in self._sources["frozen"]]

    def tensors(self, changed: Mapping[str, torch.Tensor]) -> dict[str, torch.Tensor]:
        """Returns the tensors to write to model.safetensors, with other values for some."""
        named = {**self._step.weights, **self._step.statistics, **changed}
        return {
            name: named.get(node.name, node.content).detach().float().reshape(node.shape)
            for node, name in self._names.items()
        }
