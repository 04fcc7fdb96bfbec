"""The user's model and loss as one module, which PyTorch runs or traces."""

from __future__ import annotations

import contextlib
import functools
import types
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch.utils._python_dispatch import TorchDispatchMode

from .._errors import Error, error
from .rows import Batch, Column

Loss = Callable[..., Any]

_NO_LOSS = (
    "the model returns no loss. Give the rows a column of labels, or pass "
    "loss=lambda model, x, y: F.cross_entropy(model(x), y)"
)


class _WithoutDropout(TorchDispatchMode):  # type: ignore[misc,unused-ignore]
    """Replaces each Bernoulli draw by its mean, so that dropout multiplies by p / p."""

    def __torch_dispatch__(self, op: Any, _types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if op is torch.ops.aten.bernoulli_.float:
            return args[0].fill_(args[1] if len(args) > 1 else 0.5)
        return op(*args, **(kwargs or {}))


def _named_forward(loss: Loss) -> Loss:
    """Returns a copy of the loss function that is named `forward`.

    torch.export records source lines, which errors cite, only for functions with that name.
    """
    if not isinstance(loss, types.FunctionType):
        return loss
    code = loss.__code__.replace(co_name="forward")
    copy = types.FunctionType(code, loss.__globals__, None, loss.__defaults__, loss.__closure__)
    copy.__kwdefaults__ = loss.__kwdefaults__
    return copy


def _has_other_values(now: torch.Tensor, before: torch.Tensor) -> bool:
    if now.shape != before.shape:
        return False
    return bool(((now != before) & ~(now.isnan() & before.isnan())).any())


class _Module(torch.nn.Module):  # type: ignore[misc,unused-ignore]
    def __init__(
        self, model: torch.nn.Module, loss: Loss | None, columns: Sequence[Column]
    ) -> None:
        super().__init__()
        self.model = model
        self.keywords = [column.keyword for column in columns if column.keyword is not None]
        # The partial keeps a loss that is a Module from being registered as a submodule.
        function = _named_forward(loss or (lambda model, *args, **named: model(*args, **named)))
        self.call = functools.partial(function, model)
        self.missing = (
            _NO_LOSS if loss is None else "loss must return one number, or that and logits"
        )

    def forward(self, *columns: torch.Tensor) -> tuple[torch.Tensor, ...]:
        named = dict(zip(self.keywords, columns))
        result = self.call(**named) if named else self.call(*columns)
        if isinstance(result, Mapping):
            result = result.get("loss"), result.get("logits")
        loss, *others = result if isinstance(result, (tuple, list)) else [result]
        if not torch.is_tensor(loss) or loss.numel() != 1:
            raise error("USAGE", self.missing)
        return loss, *filter(torch.is_tensor, others[:1])


class Step:
    """The model and its loss, ready to be run or traced.

    `weights` has the parameters by name, and `trained` the names of those with a gradient.
    `changed_buffers` names the buffers that the model modified inside `running`.
    """

    def __init__(
        self, model: torch.nn.Module, loss: Loss | None, columns: Sequence[Column]
    ) -> None:
        self._module = _Module(model, loss, columns)
        self.weights: dict[str, torch.Tensor] = dict(model.named_parameters())
        self.trained = {name for name, tensor in self.weights.items() if tensor.requires_grad}
        self.changed_buffers: set[str] = set()
        self.federated = False
        self._names = {id(tensor): name for name, tensor in self.weights.items()}
        for name, tensor in self.weights.items():
            if tensor.dtype != torch.float32 or tensor.device.type != "cpu":
                raise error(
                    "UNSUPPORTED",
                    f"the parameter {name} is {tensor.dtype} on {tensor.device}; export needs "
                    "float32 on the CPU, so pass model.float().cpu()",
                )

    def name_of(self, path: str) -> str:
        """Returns a parameter's name from its path in the traced module. Tied weights share one."""
        return self._names[id(self._module.get_parameter(path))]

    @contextlib.contextmanager
    def _mode(self, training: bool) -> Iterator[None]:
        before = [(module, module.training) for module in self._module.modules()]
        self._module.train(training)
        for module, _ in before:
            if getattr(module, "track_running_stats", False):
                module.training = False
        try:
            yield
        finally:
            for module, was_training in before:
                module.training = was_training

    @contextlib.contextmanager
    def _buffers_kept(self) -> Iterator[None]:
        """Notes and restores the buffers that the model modifies.

        A buffer whose shape changes is assumed to be a cache, and is left as it is.
        """
        model = self._module.model
        before = {
            name: (buffer, buffer.detach().clone())
            for name, buffer in model.named_buffers()
            if buffer.layout == torch.strided
        }
        try:
            yield
        finally:
            for name, now in list(model.named_buffers()):
                if name in before and _has_other_values(now, before[name][1]):
                    self.changed_buffers.add(name)
                    buffer, values = before[name]
                    buffer.detach().copy_(values)
                    path, _, attribute = name.rpartition(".")
                    setattr(model.get_submodule(path), attribute, buffer)

    @contextlib.contextmanager
    def running(self, changed: Mapping[str, torch.Tensor], training: bool = True) -> Iterator[None]:
        """Lets PyTorch run without dropout, and with the weights in `changed` temporarily replaced.

        Run the backward pass inside too, since gradient checkpointing reruns the layers.
        """
        before = {name: self.weights[name].data for name in changed}
        try:
            for name, tensor in changed.items():
                self.weights[name].data = tensor
            with self._mode(training), self._buffers_kept(), _WithoutDropout():
                yield
        finally:
            for name, tensor in before.items():
                self.weights[name].data = tensor

    def loss(self, batch: Batch) -> torch.Tensor:
        return self._module(*(column.clone() for column in batch.columns))[0]

    def traced(self, batch: Batch) -> torch.export.ExportedProgram:
        try:
            with self._mode(True), torch.enable_grad():
                return torch.export.export(self._module, tuple(batch.columns), strict=False)
        except Error:
            raise
        except Exception as cause:
            summary = "".join(str(cause).strip().splitlines()[:1])
            message = f"torch.export cannot trace the model: {type(cause).__name__}: {summary}"
            raise error("UNSUPPORTED", message) from cause
