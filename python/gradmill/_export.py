"""The public functions for exporting PyTorch models, which import `_torch` only when called."""

from __future__ import annotations

import importlib.util
import threading
from collections.abc import Callable, Sequence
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
    batch: int | None = None,
    batch_norm: str | None = None,
    copies: int = 1,
    accept: Sequence[str] = (),
    precision: str = "f32",
    federated: bool = False,
    overwrite: bool = False,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
) -> Path:
    """Writes a PyTorch model and its data into the folder `out`, and returns the job file there.

    `data` and `validation` are sized datasets of dicts or tuples, in which only texts may differ in
    shape. `loss(model, *row)`, or `loss(model, **row)`, returns the mean loss of a batch; a model
    that returns its own loss needs none. `batch` is the job's, by default 32. `batch_norm` is
    "learn" or "frozen"; by default a layer learns if it has seen no batch yet. If the dataset
    augments its rows, `copies` says how many versions to store.
    `precision` sets the job's precision. With `federated`, the rows are public examples, and each
    site converts its private data for the graph with `write_records`.

    The loss and the gradients are first compared with PyTorch's. A model that would train otherwise
    is refused, unless `accept` names that difference. Training the job needs no PyTorch, and
    `Run.load_into` brings the weights back.
    """
    _require_torch("export")
    from ._torch.export import Settings
    from ._torch.export import export as write

    folder, watch = Path(out).expanduser().absolute(), Progress(progress, cancel, None)
    settings = Settings(batch, batch_norm, copies, accept, precision, federated, overwrite)
    return write(model, data, folder, loss, validation, settings, watch)


def write_records(
    graph: StrPath,
    data: Any,
    *,
    people: str | Sequence[Any],
    out: StrPath,
    progress: bool | None = None,
    cancel: threading.Event | None = None,
) -> Path:
    """Writes a federated site's data into the new, private folder `out`, for `gradmill data add`.

    `graph` is the graph.json of the buyer's `export(..., federated=True)`, and nothing in it is
    run. `people` says which person each row belongs to: it is either the name of a column, or a
    sequence with an entry for each row.
    """
    _require_torch("write_records")
    from ._torch.records import write_records as write

    folder, watch = Path(out).expanduser().absolute(), Progress(progress, cancel, None)
    write(Path(graph).expanduser(), data, people, folder, watch)
    return folder


def load_into(result: StrPath, model: Any, *, strict: bool = True) -> None:
    """Copies a result's trained weights into the exported PyTorch model, or into one like it.

    With `strict`, it raises if the model's frozen weights are not those that were trained with.
    """
    _require_torch("load_into")
    from ._torch.load import load_into as load

    load(Path(result).expanduser(), model, strict)
