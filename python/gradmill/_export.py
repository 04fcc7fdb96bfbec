"""The front of `_torch`, which is imported only when it is needed."""

from __future__ import annotations

import importlib.util
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ._errors import error
from ._library import StrPath
from ._progress import Progress


def _require_torch(what: str) -> None:
    for module in ("torch", "numpy", "safetensors"):
        if importlib.util.find_spec(module) is None:
            raise error("UNSUPPORTED", f'{what} needs {module}: `pip install "gradmill[torch]"`')


def export(
    model: Any,
    data: Any,
    *,
    out: StrPath,
    loss: Callable[..., Any] | None = None,
    validation: Any = None,
    copies: int = 1,
    precision: str = "f32",
    overwrite: bool = False,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
) -> Path:
    """Writes a PyTorch model and its data into the folder `out`, and returns the job file there.

    `data` and `validation` are sized datasets of dicts or tuples with fixed shapes. `loss(model,
    *row)`, or `loss(model, **row)`, returns the mean loss of a batch; a model that returns its own
    loss needs none. `copies` stores so many draws of a dataset that augments its rows.
    `precision` is the job's, and "bf16" also gives a graph that rounds only the model's products.

    The loss and the gradients are first compared with PyTorch's, and warnings say how training will
    differ. Training the job needs no PyTorch, and `Run.load_into` brings the weights back.
    """
    _require_torch("export")
    from ._torch.export import export as write

    folder, watch = Path(out).expanduser().absolute(), Progress(progress, cancel, None)
    return write(model, data, folder, loss, validation, copies, precision, overwrite, watch)


def load_into(result: StrPath, model: Any) -> None:
    """Copies the weights that a result has trained into the exported model, or into one like it."""
    _require_torch("load_into")
    from ._torch.load import load_into as load

    load(Path(result).expanduser(), model)
