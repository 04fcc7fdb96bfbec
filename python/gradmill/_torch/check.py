"""Compares the loss and the gradients of an exported graph with PyTorch's."""

from __future__ import annotations

import math
import pickle
import random
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import numpy
import safetensors
import torch
from torch.autograd.function import BackwardCFunction
from torch.overrides import TorchFunctionMode

from .._errors import error
from .._library import logger, options, text
from .._progress import Progress
from . import files
from .document import Document
from .graph import Node
from .rows import Batch
from .step import Step

_LOSS_TOLERANCE = 1e-4
_GRADIENT_TOLERANCE = 0.01
# These operations have kinks in their derivative, and rounding can put a value on the other side of
# one. On small images, that changes a gradient of ResNet-50 by a percent or two, as it does between
# PyTorch's own float32 and float64.
_KINKS = ("relu", "max_pool2d")
_KINKED_GRADIENT_TOLERANCE = 0.1
# Some gradients, such as that of attention's key bias, are zero apart from rounding noise.
_NOISE_TOLERANCE = 1e-5


def _losses_are_close(a: float, b: float) -> bool:
    return math.isclose(a, b, rel_tol=_LOSS_TOLERANCE, abs_tol=1e-5)


def _generator_states() -> bytes:
    return pickle.dumps((random.getstate(), numpy.random.get_state()))


def _backward_functions(loss: torch.Tensor) -> Iterator[Any]:
    seen, waiting = set(), [loss.grad_fn]
    while waiting:
        if (function := waiting.pop()) is not None and function not in seen:
            seen.add(function)
            waiting += [before for before, _ in function.next_functions]
            yield function


class _HookWatch(TorchFunctionMode):  # type: ignore[misc,unused-ignore]
    """Notices a gradient hook that the forward pass puts on a tensor."""

    seen = False

    def __torch_function__(self, op: Any, _types: Any, args: Any = (), kwargs: Any = None) -> Any:
        self.seen |= op is torch.Tensor.register_hook
        return op(*args, **(kwargs or {}))


def _custom_gradient(loss: torch.Tensor, weights: Mapping[str, torch.Tensor]) -> str | None:
    """Names a gradient hook or custom backward function of the model, or returns None.

    The comparison alone could miss one, since clipping or masking may do nothing on its few rows.
    """
    for name, tensor in weights.items():
        if tensor._backward_hooks or getattr(tensor, "_post_accumulate_grad_hooks", None):
            return f"a hook on {name}"
    custom = (each for each in _backward_functions(loss) if isinstance(each, BackwardCFunction))
    return next((type(each).__name__ for each in custom), None)


def _refuse_outside_parameters(loss: torch.Tensor, weights: Iterable[torch.Tensor]) -> None:
    """Refuses a trainable tensor outside the model, which torch.export would make a constant."""
    known = set(map(id, weights))
    for function in _backward_functions(loss):
        leaf = getattr(function, "variable", None)
        if leaf is not None and id(leaf) not in known:
            raise error(
                "USAGE",
                f"the loss uses a tensor {list(leaf.shape)} with requires_grad that is not part of "
                "the model; make it a parameter of the model, or freeze it",
            )


def _label_counts(labels: Node, batch: Batch) -> list[int]:
    """Returns, for each row of the batch, the number of its labels that are not ignored."""
    rows = labels.content.on(batch).reshape(len(batch.indices), -1)
    return list((rows != 0xFFFFFFFF).sum(1).tolist())


class InnerMeans:
    """Tracks the label counts of means that are only a part of the loss, as in a sum of two losses.

    If rows have different numbers of labels, such a mean makes one sample's gradient depend on the
    others in its batch. A test on a few rows could miss that.
    """

    def __init__(self, document: Document) -> None:
        means = (node for node in document.translation.nodes if node.op == "reciprocal_count")
        labels = (node.inputs[0].inputs[1].origin for node in means)
        self._counts: dict[Node, set[int]] = {n: set() for n in labels if n.op == "fields"}

    def watch(self, batch: Batch) -> None:
        for labels, counts in self._counts.items():
            counts.update(_label_counts(labels, batch))

    def couple_samples(self) -> bool:
        return any(len(counts) > 1 for counts in self._counts.values())


class Reference:
    """PyTorch's loss and gradients for a few rows, in training mode without dropout."""

    def __init__(self, step: Step, batch: Batch) -> None:
        self._step, self._batch = step, batch
        # Randomize all-zero weights, such as LoRA's B, which would zero the gradients before them.
        generator = torch.Generator().manual_seed(0)
        names = [name for name in step.weights if name in step.trained]
        self._changed = {
            name: 0.02 * torch.randn(step.weights[name].shape, generator=generator)
            for name in names
            if not step.weights[name].any()
        }
        with step.running(self._changed), torch.enable_grad():
            generators = _generator_states()
            with _HookWatch() as hooks:
                loss = step.loss(batch)
            if generators != _generator_states():
                message = "the model uses random or numpy.random, and a graph would keep one draw"
                raise error("UNSUPPORTED", message)
            _refuse_outside_parameters(loss, step.weights.values())
            self.custom_gradient = "a hook" if hooks.seen else _custom_gradient(loss, step.weights)
            wanted = [step.weights[name] for name in names if loss.requires_grad]
            found = torch.autograd.grad(loss, wanted, allow_unused=True) if wanted else ()
        self.loss = float(loss.detach())
        self.gradients = {name: each for name, each in zip(names, found) if each is not None}
        if not self.gradients:
            raise error("USAGE", "the loss depends on no parameter of the model with requires_grad")
        if not math.isfinite(self.loss):
            where = f"rows {list(batch.indices)} of {batch.what}"
            hint = ", as it is if all their labels are ignored; if so, leave such rows out"
            message = f"PyTorch's loss on {where} is {self.loss}" + hint * math.isnan(self.loss)
            raise error("INVALID", message)

    def _loss(self, batch: Batch, training: bool = True) -> float:
        with self._step.running(self._changed, training), torch.no_grad():
            return float(self._step.loss(batch))

    def differs_in_eval_mode(self) -> bool:
        return not _losses_are_close(self._loss(self._batch, training=False), self.loss)

    def _filled(self, document: Document, before: int) -> Batch:
        """Repeats the rows to fill a batch of the size that the graph was traced with."""
        count, samples = len(self._batch.indices), document.translation.graph.samples
        return self._batch.select([(at - before) % count for at in range(samples)])

    def couples_samples(self, document: Document) -> bool:
        """Returns whether the batch's loss differs from the mean of its samples' separate losses.

        Each sample is passed twice, since some models squeeze away a batch dimension of one.
        """
        made, positions = document.translation, range(len(self._batch.indices))
        if document.divides_by_batch:
            return True
        counts = [1] * len(positions)
        if made.count is not None and (labels := made.count.inputs[1].origin).op == "fields":
            counts = _label_counts(labels, self._filled(document, 0))[: len(positions)]
        alone = [n * self._loss(self._batch.select([at, at])) for at, n in enumerate(counts) if n]
        return not _losses_are_close(sum(alone) / sum(counts), self.loss)

    def compare(self, document: Document, folder: Path, progress: Progress) -> None:
        """Runs the graph as training will, in a scratch folder, and raises if PyTorch differs."""
        count = len(self._batch.indices)
        files.write_model(
            folder, document.graph, document.tensors(self._step.weights | self._changed)
        )
        files.write_arrays(folder, "", document, [(self._filled(document, 1), count)], count)
        train = {"steps": 1, "batch": count, "dropout": 0, "optimizer": {"lr": 0}}
        job, out = files.write_job(folder, "check", {}, train), folder / "gradients.safetensors"
        result = progress.call(
            "grad",
            text(job),
            options({"out": out}),
            reword=lambda message: message.replace(f"{folder}/", ""),
        )
        with safetensors.safe_open(out, "pt") as ours:
            errors = dict.fromkeys(self.gradients, math.inf)
            for stored, name in document.trained().items():
                difference = ours.get_tensor(stored).flatten() - self.gradients[name].flatten()
                errors[name] = float(difference.norm())
        out.unlink()
        kinked = any(node.op in _KINKS for node in document.translation.nodes)
        tolerance = _KINKED_GRADIENT_TOLERANCE if kinked else _GRADIENT_TOLERANCE
        self._judge(math.nan if result["loss"] is None else result["loss"], errors, tolerance)

    def _judge(self, loss: float, errors: dict[str, float], tolerance: float) -> None:
        sizes = {name: float(gradient.norm()) for name, gradient in self.gradients.items()}
        size = math.hypot(*sizes.values())
        noise = _NOISE_TOLERANCE * size
        wrong = [name for name in sizes if not errors[name] <= tolerance * sizes[name] + noise]
        found = f"the loss is {loss:.7g} here and {self.loss:.7g} in PyTorch"
        if wrong:
            found += f", and {len(wrong)} of {len(sizes)} gradients differ, up to {wrong[-1]}"
        if wrong or not _losses_are_close(loss, self.loss):
            raise error(
                "UNSUPPORTED",
                "the exported graph is not the model, so nothing was written: on rows "
                f"{list(self._batch.indices)} {found}. The model may have something that "
                "torch.export does not record, such as a custom gradient, Python's state or a "
                "dependence on the batch size",
            )
        relative = math.hypot(*errors.values()) / (size or 1)
        logger.info("%s, and the gradients have a relative error of %.1e", found, relative)
