"""Builds the graph of a model: a part for training mode, and one for eval mode if that differs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import prod
from typing import Any

from . import algebra, padding, sizes
from .graph import Data, Graph, Node, Value
from .rows import Batch
from .shorten import shorten
from .sizes import Unsupported
from .step import Step
from .trace import Trace, probes
from .translate import translate


@dataclass
class Part:
    """The outputs of one mode. `loss` is a batch's sum, to be divided by `count` or the samples."""

    loss: Node
    count: Node | None
    classifier: Node | None  # the cross-entropy whose logits and labels give the accuracy
    draws: list[Node]  # all random results, in the order in which the model draws them
    labels: Data | None = None  # the labels that `count` counts, if the rows have them
    inner_labels: list[Data] = field(default_factory=list)  # those of means inside the loss
    prediction: tuple[str, Node, Node] | None = None  # the measure, the scores and the targets
    couples_samples: bool = False
    takes_one_sample: bool = False  # A trace assumes at least two.

    def outputs(self) -> dict[str, Node]:
        nodes = {"loss": self.loss, "count": self.count}
        if self.classifier is not None:
            nodes.update(zip(("logits", "labels"), self.classifier.inputs))
        if self.prediction is not None:
            nodes.update(zip(("scores", "targets"), self.prediction[1:]))
        return {name: node for name, node in nodes.items() if node is not None}


def _labels_of(loss: Node) -> Data | None:
    labels = loss.inputs[1].origin
    return labels.content if labels.op == "fields" else None


def _classifier_find(nodes: Sequence[Node], logits: Sequence[Any]) -> Node | None:
    """Finds the only cross-entropy with labels from the data, or else the one over `logits`."""
    found = [node for node in nodes if node.op in ("cross_entropy", "token_losses")]
    found = [node for node in found if _labels_of(node) is not None]
    if len(found) > 1 and logits and isinstance(logits[0], Value):
        found = [node for node in found if node.inputs[0].origin is logits[0].node]
    return found[0] if len(found) == 1 else None


def _mixes_samples(g: Graph, nodes: Sequence[Node]) -> bool:
    """Returns whether the nodes have pairs of samples, or use a value of the whole batch as more
    than a term of the loss, as a masked mean does. A test on a few rows could miss either.
    """
    if not sizes.varies([g.samples]):
        return False
    of_rows: set[Node] = set()
    of_batch: set[Node] = set()
    for node in nodes:
        by_sample = sizes.varies(node.shape)
        if by_sample and sizes.varies([prod(node.shape) // g.samples]):
            return True
        if node.op == "fields" or (
            of_rows.intersection(node.inputs) and node.op != "reciprocal_count"
        ):
            of_rows.add(node)
            of_batch.update([node] * (not by_sample))
        if of_batch.intersection(
            node.inputs if by_sample else node.inputs[1:] if node.op == "div" else ()
        ):
            return True
    return False


def _part(g: Graph, step: Step, trace: Trace, batches: tuple[Batch, Batch]) -> Part:
    first, g.predictions = len(g.nodes), []
    mean, logits = translate(g, step, trace.program, batches)
    loss, count = g.means.get(mean.node) or (
        algebra.stored(g, algebra.scale(g, mean, g.samples)),
        None,
    )
    nodes = g.needed([loss, count or loss])
    draws = [node for node in g.nodes[first:] if node.op == "draw"]
    part = Part(
        loss,
        count,
        _classifier_find(nodes, logits),
        draws,
        None if count is None else _labels_of(count),
    )
    means = (_labels_of(node.inputs[0]) for node in nodes if node.op == "reciprocal_count")
    part.inner_labels = [labels for labels in means if labels is not None]
    part.couples_samples = _mixes_samples(g, nodes)
    judged = [each for each in g.predictions if each[2].reads_rows and each[1].node.trained]
    if part.classifier is None and len(judged) == 1:
        measure, pair = judged[0][0], judged[0][1:]
        shape = pair[0].shape if len(pair[0].shape) > 1 else [prod(pair[0].shape), 1]
        if len(shape) > 2 or sizes.varies(shape[1:]):  # The pixels of a mask are not labels.
            shape = [prod(shape), 1]
        scores, targets = (algebra.view(g, algebra.real(g, x), shape) for x in pair)
        part.prediction = measure, algebra.stored(g, scores), algebra.stored(g, targets)
    return part


class Parts:
    """A translated model. `rows` has one row before those that are compared, and some after."""

    def __init__(
        self, step: Step, traces: Sequence[Trace], rows: Batch, samples: int, skips_padding: bool
    ) -> None:
        allowed = range(max(t.allowed.start for t in traces), min(t.allowed.stop for t in traces))
        compared, self.probes = rows.select(range(1, samples + 1)), probes(rows, samples, allowed)
        g = self.graph = Graph(traces[0].samples, allowed, compared, step.federated, skips_padding)
        self.training = self.evaluation = _part(g, step, traces[0], self.probes)
        self.steps = {node: algebra.stored(g, step) for node, step in g.statistics.items()}
        if len(traces) > 1:
            g.offered = [node for node in g.needed([self.training.loss]) if node.op == "fields"]
            self.evaluation = _part(g, step, traces[1], self.probes)
            g.offered = []
        shorten(g, self.outputs())
        try:
            if skips_padding:
                padding.pack(g, self.probes, self.outputs())
        except Unsupported as cause:
            raise padding.PaddingIsRead(f"tokens cannot be packed {cause}") from None

    def outputs(self) -> list[Node]:
        parts = self.training, self.evaluation
        ends = (node for part in parts for node in part.outputs().values())
        return [*ends, *self.steps, *self.steps.values(), *self.graph.masks]

    def rows_check(self, batch: Batch) -> None:
        """Raises for a row of which the graph would not compute what PyTorch does."""
        g = self.graph
        for check in g.checks:
            check.on(batch)
        padding.check_rows(g, batch)
        for at in range(len(batch) if g.branches else 0):
            alone = batch.select([at] * g.allowed[0])
            for flag, place in g.branches:
                if not flag.on(alone) or (at == len(batch) - 1 and not flag.on(batch)):
                    message = f"Python takes another branch for it {place}, and a graph has one"
                    raise batch.error(at, message)
