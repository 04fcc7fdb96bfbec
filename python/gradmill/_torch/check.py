"""Compares the loss and the gradients of an exported graph with PyTorch's."""

from __future__ import annotations

import math
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy
import safetensors
import torch

from .._errors import Error, error
from .._library import Record, logger, options, text
from .._progress import Progress
from . import effects, files, sizes
from .document import Document
from .graph import Data, Node
from .padding import PaddingIsRead
from .parts import Part, Parts
from .rows import Batch
from .step import Draws, Step

_LOSS_TOLERANCE = 1e-4
_GRADIENT_TOLERANCE = 0.01
# These operations have kinks in their derivative, and rounding can put a value on the other side of
# one. On small images, that changes a gradient of ResNet-50 by a percent or two, as it does between
# PyTorch's own float32 and float64.
_KINKS = ("relu", "max_pool")
_KINKED_GRADIENT_TOLERANCE = 0.1
# Some gradients, such as that of attention's key bias, are zero apart from rounding noise.
_NOISE_TOLERANCE = 1e-5
_BATCH_NORM_NOISE_TOLERANCE = 1e-3  # It magnifies that of the bias before it.
_FEW_SAMPLES = 3


def _losses_are_close(a: float, b: float) -> bool:
    return math.isclose(a, b, rel_tol=_LOSS_TOLERANCE, abs_tol=1e-5)


def label_counts(labels: Data, batch: Batch) -> list[int]:
    """Returns, for each row of the batch, the number of its labels that are not ignored."""
    return list((labels.on(batch).reshape(len(batch), -1) != 0xFFFFFFFF).sum(1).tolist())


@dataclass
class _Outcome:
    batch: Batch
    loss: float
    gradients: dict[str, torch.Tensor]
    draws: list[tuple[str, torch.Tensor]]

    def draws_of(self, part: Part) -> dict[Node, torch.Tensor]:
        """Pairs the graph's draws with PyTorch's, which may have more that a trace leaves out."""
        made, pairs = iter(self.draws), {}
        for node in part.draws:
            wanted = node.place.operation, math.prod(sizes.at(list(node.shape), len(self.batch)))
            found = next((x for name, x in made if (name, x.numel()) == wanted), None)
            if found is None:
                raise error("UNSUPPORTED", f"the model does not always draw {node.place}")
            pairs[node] = found
        return pairs


class Reference:
    """Runs the model in PyTorch without dropout. `outcome` is that of a whole shard in training.

    `differences` says, by their names for `accept`, what PyTorch does that a graph would not.
    """

    def __init__(self, step: Step, batch: Batch, accepted: Collection[str]) -> None:
        self._step, self._few = step, batch.select(range(min(len(batch), _FEW_SAMPLES)))
        self._judges_gradients = True
        # Randomize all-zero weights, such as LoRA's B, which would zero the gradients before them.
        generator = torch.Generator().manual_seed(0)
        self._changed = {
            name: 0.02 * torch.randn(tensor.shape, generator=generator)
            for name, tensor in step.weights.items()
            if name in step.trained and not tensor.any()
        }
        try:
            self.differences = self._differences_find(batch)
            if self.differences.keys() - accepted:
                return
            self.outcome = self._outcome(batch, True)
        except (RuntimeError, IndexError) as cause:
            losses = [self._loss(batch.select([at, at]), True) for at in range(len(batch))]
            if all(failed := list(map(math.isnan, losses))) or not any(failed):
                raise
            raise batch.error(failed.index(True), f"PyTorch fails on it: {cause}") from cause
        self._judges_gradients = "gradient_hooks" not in self.differences
        if not self.outcome.gradients:
            raise error("USAGE", "the loss depends on no parameter of the model with requires_grad")
        if not math.isfinite(loss := self.outcome.loss):
            where = f"rows {list(batch.indices)} of {batch.what}"
            hint = "; look for NaN in them and in the weights, and for rows without any label"
            raise error("INVALID", f"PyTorch's loss on {where} is {loss}" + hint * math.isnan(loss))

    def _observed(self, finds_draws: bool = False) -> tuple[torch.Tensor, effects.Observer]:
        observer = effects.Observer(self._step.module, finds_draws)
        with self._step.running(self._changed), torch.enable_grad(), Draws(), observer:
            return self._step.loss(self._few), observer

    def _differences_find(self, batch: Batch) -> dict[str, str]:
        """Runs the same rows twice. The first call may fill caches, so only the second counts."""
        step, found = self._step, {}
        try:
            first, observer = self._observed()
        except (RuntimeError, ValueError, IndexError):  # The model may need a whole shard.
            self._few = batch
            first, observer = self._observed()
        if observer.has_drawn():
            place = self._observed(True)[1].draw or "in the loss"
            message = f"the model uses random or numpy.random just before a call {place}"
            raise error("UNSUPPORTED", f"{message}, and a graph would keep one draw; use torch's")
        earlier, before, first = effects.leaves(first), step.python_state(), first.detach()
        second = self._observed()[0]
        after, known = step.python_state(), set(map(id, step.weights.values()))
        for key in earlier.keys() & effects.leaves(second).keys() - known:
            raise error(
                "USAGE",
                f"the loss uses a tensor {list(earlier[key].shape)} with requires_grad that is not "
                "part of the model; make it a parameter of the model, or freeze it",
            )
        changed = [path for path in after if after[path] != before.get(path)]
        if changed or not (first.isnan() or _losses_are_close(first.item(), second.item())):
            found["python_state"] = (
                f"{changed[0] if changed else 'The loss'} changes from call to call, but Python "
                "runs only during the export."
            )
        hook = f"a hook {observer.hook}" if observer.hook else None
        if custom := hook or effects.custom_gradient(second, step.weights):
            found["gradient_hooks"] = (
                "Gradient hooks and custom backward functions are left out, and the model has "
                f"{custom}."
            )
        return found

    def _outcome(self, batch: Batch, training: bool) -> _Outcome:
        step = self._step
        names = [name for name in step.weights if name in step.trained]
        with step.running(self._changed, training), torch.enable_grad(), Draws() as draws:
            loss = step.loss(batch)
            made, wanted = list(draws.made), [step.weights[name] for name in names]
            found: Any = ()
            if wanted and loss.requires_grad:
                found = torch.autograd.grad(loss, wanted, allow_unused=True)
        gradients = {name: each for name, each in zip(names, found) if each is not None}
        return _Outcome(batch, float(loss.detach()), gradients, made)

    def _loss(self, batch: Batch, training: bool) -> float:
        """Returns a loss that does not depend on the draws, or NaN if PyTorch fails."""
        try:
            with self._step.running(self._changed, training), torch.no_grad(), Draws(alike=True):
                return float(self._step.loss(batch))
        except (RuntimeError, ValueError, IndexError, ArithmeticError, Error):
            return math.nan

    def differs_in_eval_mode(self) -> bool:
        losses = self._loss(self._few, True), self._loss(self._few, False)
        return bool(self._step.statistics or self.outcome.draws) or not _losses_are_close(*losses)

    def branches_record(self, training: bool) -> None:
        """Runs the compared rows, so that a trace branches as they do."""
        self._loss(self.outcome.batch, training)

    def _couples_samples(self, part: Part, training: bool) -> bool:
        """Returns whether a batch's loss differs from the mean of its samples' separate losses.

        Each sample is passed twice, since some models squeeze away a batch dimension of one.
        """
        few, counts = self._few, [1] * len(self._few)
        if part.labels is not None:
            counts = label_counts(part.labels, self.outcome.batch)[: len(few)]
        alone = [n * self._loss(few.select([at, at]), training) for at, n in enumerate(counts) if n]
        return bool(alone) and not _losses_are_close(
            sum(alone) / sum(counts), self._loss(few, training)
        )

    def _takes_one_sample(self, parts: Parts, part: Part, folder: Path, progress: Progress) -> bool:
        """A trace does not show what Python does for one sample, so that size is tried."""
        training, one = part is parts.training, self._few.select([0])
        if parts.graph.allowed[0] > 2 or not sizes.varies([parts.graph.samples]):
            return False
        loss = self._loss(one, training)
        if not part.couples_samples:
            return math.isnan(loss) or _losses_are_close(
                loss, self._loss(one.select([0, 0]), training)
            )
        try:
            if math.isfinite(loss):
                self._compare(parts, part, self._outcome(one, training), folder, progress)
        except Error as cause:
            if cause.status == "CANCELLED":
                raise
            return False
        return math.isfinite(loss)

    def check(self, parts: Parts, folder: Path, progress: Progress) -> None:
        """Runs the graph as training will, in a scratch folder, and raises if PyTorch differs.

        It also finds out whether each part couples samples, and whether it takes a single one.
        """
        self._compare(parts, parts.training, self.outcome, folder, progress)
        if parts.evaluation is not parts.training:
            watches = parts.graph.masks or parts.graph.paddings
            few = self._few if len(self._few) in parts.graph.allowed and not watches else None
            outcome = self._outcome(few or self.outcome.batch, False)
            self._compare(parts, parts.evaluation, outcome, folder, progress)
        for part in {id(each): each for each in (parts.training, parts.evaluation)}.values():
            if not part.couples_samples:
                part.couples_samples = self._couples_samples(part, part is parts.training)
            part.takes_one_sample = self._takes_one_sample(parts, part, folder, progress)

    def _compare(
        self, parts: Parts, part: Part, theirs: _Outcome, folder: Path, progress: Progress
    ) -> None:
        count, document = (
            len(theirs.batch),
            Document(self._step, parts, (part, theirs.draws_of(part))),
        )
        document.graph.update(samples_min=count, samples_max=count)
        order = _order(count, folder, progress)
        files.write_model(folder, document.graph, document.tensors(self._changed))
        filled = theirs.batch if count > 1 else theirs.batch.select([0, 0])
        for array, rows in files.rows_of(document, filled).items():
            numpy.save(folder / f"{array}.npy", rows[order.argsort()])
        result = _gradients_write(count, folder, progress)
        with safetensors.safe_open(folder / "gradients.safetensors", "pt") as ours:
            if document.watcher is not None and ours.get_tensor(document.watcher).any():
                raise PaddingIsRead("the loss reads it")
            errors = {name: float(gradient.norm()) for name, gradient in theirs.gradients.items()}
            for stored, name in document.trained().items():
                if name in errors:
                    difference = (
                        ours.get_tensor(stored).flatten() - theirs.gradients[name].flatten()
                    )
                    errors[name] = float(difference.norm())
        kinked = any(node.op in _KINKS for node in document.nodes)
        tolerance = _KINKED_GRADIENT_TOLERANCE if kinked else _GRADIENT_TOLERANCE
        loss = math.nan if result["loss"] is None else result["loss"]
        noise = _BATCH_NORM_NOISE_TOLERANCE if parts.steps else _NOISE_TOLERANCE
        _judge(loss, errors if self._judges_gradients else {}, theirs, (tolerance, noise))


def _gradients_write(count: int, folder: Path, progress: Progress) -> Record:
    train = {"steps": 1, "batch": count, "shards": 1, "dropout": 0, "optimizer": {"lr": 0}}
    outs = {"out": folder / "gradients.safetensors", "batch_out": folder / "batch.safetensors"}
    for path in outs.values():
        path.unlink(missing_ok=True)
    return progress.call(
        "grad",
        text(files.write_job(folder, "check", {}, train)),
        options(outs),
        reword=lambda message: message.replace(f"{folder}/", ""),
    )


def _order(count: int, folder: Path, progress: Progress) -> Any:
    """Finds the order into which a step shuffles so many rows, by running rows that are numbers."""
    graph = {"model_type": "gradmill-graph", "version": 2, "x": "f32", "y": "f32", "loss": 2}
    graph |= {"parameters": [["w", [1]]], "fields": [["row", "x", []]], "nodes": [["sum", [0]]]}
    files.write_model(folder, graph, {"w": torch.zeros(1)})
    for array in "xy":
        numpy.save(folder / f"{array}.npy", numpy.arange(count, dtype="<f4")[:, None])
    _gradients_write(count, folder, progress)
    with safetensors.safe_open(folder / "batch.safetensors", "np") as batch:
        return batch.get_tensor("x").flatten()


def _judge(
    loss: float, errors: dict[str, float], theirs: _Outcome, shares: tuple[float, float]
) -> None:
    """A gradient may be off by one share of its own norm, and by another of all gradients'."""
    norms = {name: float(theirs.gradients[name].norm()) for name in errors}
    size = math.hypot(*norms.values())
    tolerance, noise = shares[0], shares[1] * size
    wrong = [name for name in norms if not errors[name] <= tolerance * norms[name] + noise]
    found = f"the loss is {loss:.7g} here and {theirs.loss:.7g} in PyTorch"
    if wrong:
        found += f", and {len(wrong)} of {len(norms)} gradients differ, up to {wrong[-1]}"
    if wrong or not _losses_are_close(loss, theirs.loss):
        raise error(
            "UNSUPPORTED",
            f"the exported graph is not the model, so nothing was written: on {len(theirs.batch)} "
            f"rows {found}. The model may have something that torch.export does not record, such "
            "as a custom gradient or Python's state",
        )
    relative = math.hypot(*errors.values()) / (size or 1)
    logger.info("%s, and the gradients have a relative error of %.1e", found, relative)
