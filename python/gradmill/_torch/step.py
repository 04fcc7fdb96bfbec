"""The user's model and loss as one module, which PyTorch runs or traces."""

from __future__ import annotations

import builtins
import contextlib
import functools
import io
import logging
import traceback
import types
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import torch
from torch.fx.experimental.symbolic_shapes import GuardOnDataDependentSymNode
from torch.nn.modules.batchnorm import _BatchNorm
from torch.utils._python_dispatch import TorchDispatchMode

from .._errors import Error, error
from . import effects
from .graph import CUMULATIVE, Place
from .rows import Batch, Column

Loss = Callable[..., Any]

_NO_LOSS = (
    "the model returns no loss. Give the rows a column of labels, or pass "
    "loss=lambda model, x, y: F.cross_entropy(model(x), y)"
)
_DRAWS = "rand rand_like randn randn_like randint randint_like normal uniform exponential bernoulli"


def operation_name(target: Any) -> str:
    """Returns an operation's name without its overload or in-place suffix, as rules are keyed."""
    name = str(getattr(getattr(target, "overloadpacket", target), "__name__", target))
    return name if name.endswith("__") else name.removesuffix("_")


def branch_error(place: Place, what: str) -> Error:
    return error(
        "UNSUPPORTED",
        f"Python branches on {what} {place}, and a graph has no branches. Use torch.where, or if "
        "this is the model's own loss, leave its labels out and pass yours as loss=",
    )


class Draws(TorchDispatchMode):  # type: ignore[misc,unused-ignore]
    """Turns dropout off, and lists all other random results in `made`.

    With `alike`, each of those is one number throughout, the same for a batch of any size.
    """

    def __init__(self, alike: bool = False) -> None:
        super().__init__()
        self.made: list[tuple[str, torch.Tensor]] = []
        self._alike = alike

    def __torch_dispatch__(self, op: Any, _types: Any, args: Any = (), kwargs: Any = None) -> Any:
        if op in (torch.ops.aten.bernoulli_.float, torch.ops.aten.bernoulli.p):
            mask = args[0] if op._schema.is_mutable else torch.empty_like(args[0])
            return mask.fill_(args[1] if len(args) > 1 else 0.5)  # Dropout divides by it again.
        is_draw = operation_name(op) in _DRAWS.split()
        result = op(*args, **(kwargs or {}))
        if is_draw and self._alike:
            result.fill_(0.625 if result.is_floating_point() else self._greatest(op, args))
        if is_draw:
            self.made.append((operation_name(op), result.clone()))
        return result

    @staticmethod
    def _greatest(op: Any, args: Sequence[Any]) -> int:
        names = [argument.name for argument in op._schema.arguments]
        return int(args[names.index("high")]) - 1 if "high" in names else 1


@contextlib.contextmanager
def _changed(owner: Any, name: str, value: Any) -> Iterator[None]:
    before = getattr(owner, name)
    setattr(owner, name, value)
    try:
        yield
    finally:
        setattr(owner, name, before)


def _length(x: Any, length: Callable[[Any], int] = len) -> Any:
    """Stands in for `len`, which would fix the batch size of a trace by making it an int."""
    return x.shape[0] if isinstance(x, torch.Tensor) and x.dim() else length(x)


@contextlib.contextmanager
def _quiet() -> Iterator[None]:
    """Keeps torch.export from printing its partial graph when it fails."""
    logger = logging.getLogger("torch.fx.experimental.symbolic_shapes")
    unheard = contextlib.redirect_stderr(io.StringIO())
    with _changed(logger, "disabled", True), unheard, warnings.catch_warnings():
        warnings.simplefilter("ignore")
        yield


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
        # How Python branched on tensors when it last ran, in eval mode and in training mode.
        self.taken: Any = types.SimpleNamespace(modes=({}, {}))
        self.missing = (
            _NO_LOSS if loss is None else "loss must return one number, or that and logits"
        )

    def forward(self, *columns: torch.Tensor) -> tuple[torch.Tensor, ...]:
        named = dict(zip(self.keywords, columns))
        branches = effects.Branches(
            self, self.taken.modes[self.training], torch.compiler.is_exporting()
        )
        with branches, _changed(torch.distributions.Distribution, "_validate_args", False):
            result = self.call(**named) if named else self.call(*columns)
        if isinstance(result, Mapping):
            result = result.get("loss"), result.get("logits")
        loss, *others = result if isinstance(result, (tuple, list)) else [result]
        if not torch.is_tensor(loss) or loss.numel() != 1:
            raise error("USAGE", self.missing)
        return loss, *filter(torch.is_tensor, others[:1])


def _learns(module: torch.nn.Module, batch_norm: str | None) -> bool:
    """Returns whether a module with running statistics may be in training mode."""
    if batch_norm is None and isinstance(module, _BatchNorm):
        return module.num_batches_tracked is not None and not module.num_batches_tracked
    return batch_norm != "frozen"


class Step:
    """The model and its loss, ready to be run or traced.

    `weights` has the parameters by name, and `trained` the names of those with a gradient.
    `statistics` has the buffers of each batch norm that learns. `changed_buffers` names the other
    buffers that the model modified inside `running`.
    """

    def __init__(
        self,
        model: torch.nn.Module,
        loss: Loss | None,
        columns: Sequence[Column],
        batch_norm: str | None,
    ) -> None:
        self.module = _Module(model, loss, columns)
        self.python_state = functools.partial(effects.state, model, loss)
        self.weights: dict[str, torch.Tensor] = dict(model.named_parameters())
        self.trained = {name for name, tensor in self.weights.items() if tensor.requires_grad}
        self.changed_buffers: set[str] = set()
        self.federated = False
        norms = [each for each in model.modules() if getattr(each, "track_running_stats", False)]
        self._frozen = [each for each in norms if not _learns(each, batch_norm)]
        with self._mode(True):
            learning = [each for each in norms if each.training and isinstance(each, _BatchNorm)]
        self._cumulative = [each for each in learning if each.momentum is None]
        own = {id(x) for each in learning for x in each.buffers(recurse=False)}
        self.statistics = {name: x for name, x in model.named_buffers() if id(x) in own}
        self._names = {id(x): name for name, x in (self.weights | self.statistics).items()}
        for name, tensor in self.weights.items():
            if tensor.dtype != torch.float32 or tensor.device.type != "cpu":
                raise error(
                    "UNSUPPORTED",
                    f"the parameter {name} is {tensor.dtype} on {tensor.device}; export needs "
                    "float32 on the CPU, so pass model.float().cpu()",
                )

    def name_of(self, path: str) -> str | None:
        """Names a parameter or a statistic by its path in the trace. Tied weights share a name."""
        owner, _, attribute = path.rpartition(".")
        return self._names.get(id(getattr(self.module.get_submodule(owner), attribute)))

    def is_decayed(self, name: str) -> bool:
        """Returns whether weight decay is for a parameter, which it is not for norms and biases."""
        owner, _, attribute = name.rpartition(".")
        kinds = type(self.module.model.get_submodule(owner)).__mro__
        is_norm = any("Norm" in kind.__name__ and "Conv" not in kind.__name__ for kind in kinds)
        return self.weights[name].dim() > 1 and not is_norm and attribute != "bias"

    @contextlib.contextmanager
    def _mode(self, training: bool) -> Iterator[None]:
        before = [(module, module.training) for module in self.module.modules()]
        self.module.train(training)
        for module in self._frozen:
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
        model = self.module.model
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
                    self.changed_buffers |= {name} - self.statistics.keys()
                    buffer, values = before[name]
                    buffer.detach().copy_(values)
                    path, _, attribute = name.rpartition(".")
                    setattr(model.get_submodule(path), attribute, buffer)

    @contextlib.contextmanager
    def running(self, changed: Mapping[str, torch.Tensor], training: bool = True) -> Iterator[None]:
        """Lets PyTorch run with the weights in `changed`, and with the same draws every time.

        Run the backward pass inside too, since gradient checkpointing reruns the layers.
        """
        before = {name: self.weights[name].data for name in changed}
        try:
            for name, tensor in changed.items():
                self.weights[name].data = tensor
            with self._mode(training), self._buffers_kept(), torch.random.fork_rng(devices=[]):
                torch.default_generator.manual_seed(0)
                yield
        finally:
            for name, tensor in before.items():
                self.weights[name].data = tensor

    def loss(self, batch: Batch) -> torch.Tensor:
        return self.module(*(column.clone() for column in batch.columns))[0]

    def traced(self, batch: Batch, training: bool, fixed: bool) -> torch.export.ExportedProgram:
        """Traces a step for any batch size, or for this batch's if it is `fixed`."""
        sizes = None if fixed else (tuple({0: torch.export.Dim.AUTO} for _ in batch.columns),)
        try:
            with (
                self._mode(training),
                torch.enable_grad(),
                _quiet(),
                contextlib.ExitStack() as more,
            ):
                more.enter_context(_changed(builtins, "len", len if fixed else _length))
                for norm in self._cumulative:  # PyTorch would read their counters in Python.
                    more.enter_context(_changed(norm, "momentum", CUMULATIVE))
                return torch.export.export(self.module, tuple(batch.columns), dynamic_shapes=sizes)
        except Error:
            raise
        except Exception as cause:
            frames = list(traceback.walk_tb(cause.__traceback__))[::-1]
            place = effects.place_of(frames, self.module)
            if isinstance(cause, GuardOnDataDependentSymNode):
                raise branch_error(place, "a tensor's value") from None
            summary = "".join(str(cause).strip().splitlines()[:1])
            message = f"torch.export cannot trace the model {place}: {type(cause).__name__}"
            raise error("UNSUPPORTED", f"{message}: {summary}") from cause
