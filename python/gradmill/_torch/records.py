"""Writes a federated site's records for an exported model, whose untrusted graph is never run."""

from __future__ import annotations

import contextlib
import json
import numbers
import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import prod
from pathlib import Path
from typing import IO, Any

import numpy
import torch

from .._errors import error
from .._library import logger
from .._progress import Progress
from .files import _NUMPY_TYPES
from .rows import Rows, _row_as_mapping, _tensor

_GRAPH_BYTES_MAX = 1 << 20
# This maps the type that the model takes to the column types that a site may supply. uint8 is not
# accepted for float, because the model would get an image that nobody has normalized.
_ACCEPTED = {
    "bool": ("bool",),
    "uint8": ("uint8",),
    "integer": ("bool", "uint8", "integer"),
    "float": ("integer", "float"),
}


def type_name(tensor: torch.Tensor) -> str:
    names = {torch.bool: "bool", torch.uint8: "uint8"}
    return names.get(tensor.dtype, "float" if tensor.is_floating_point() else "integer")


@dataclass
class Source:
    """An entry of a graph's "columns", which docs/internals/format-graph.md describes."""

    key: str | int
    type: str
    shape: list[int]
    limit: int | None = None
    ignored: int | None = None
    mask: str | None = None

    def is_valid(self) -> bool:
        given = [each for each in (self.limit, self.ignored) if each is not None]
        return (
            isinstance(self.key, (str, int))
            and self.type in _ACCEPTED
            and self.mask in (None, "tokens", "padding")
            and all(isinstance(each, int) and abs(each) < 2**63 for each in (*self.shape, *given))
        )

    def read(self, cell: torch.Tensor) -> Any:
        """Checks one row's value of the column, and returns the elements to store for it.

        The text of a ValueError is written to follow the words "the column NAME".
        """
        found = type_name(cell)
        if found not in _ACCEPTED[self.type] or list(cell.shape) != self.shape:
            takes = f"{self.type} {self.shape}"
            raise ValueError(f"is {found} {list(cell.shape)}, but the model takes {takes}")
        values = cell.flatten().to(torch.float32 if found == "float" else torch.int64).numpy()
        if not numpy.isfinite(values).all():
            raise ValueError("has a NaN or an infinity")
        if self.mask is not None:
            if (values != (numpy.arange(len(values)) < max(1, values.sum()))).any():
                raise ValueError("must be ones and then zeros, as a mask for padding on the right")
            return values if self.mask == "tokens" else 1 - values
        if self.limit is None:
            return values
        left_out = values == self.ignored
        if len(wrong := values[~left_out & ((values < 0) | (values >= self.limit))]):
            raise ValueError(f"has {wrong[0]}, but the model has only 0 to {self.limit - 1}")
        return numpy.where(left_out, 0xFFFFFFFF, values)


def _layout(path: Path, content: bytes) -> dict[str, tuple[str, list[Source]]]:
    """Parses graph.json, and returns the NumPy type and source columns of the arrays x and y."""
    try:
        graph = json.loads(content)
        arrays: dict[str, tuple[str, list[Source]]] = {
            array: (_NUMPY_TYPES[graph[array]], []) for array in ("x", "y")
        }
        fields, columns = graph["fields"], graph.get("columns")
        valid = columns is None or len(columns) == len(fields)
        for (_, array, shape), entry in zip(fields, columns or ()):
            source = Source(**entry)
            valid = valid and source.is_valid() and all(isinstance(size, int) for size in shape)
            valid = valid and prod(source.shape) == prod(shape)
            arrays[array][1].append(source)
    except (ValueError, TypeError, KeyError, RecursionError):
        valid = False
    if not valid:
        raise error("INVALID", f"{path} is not the graph.json of an exported model")
    if columns is None:
        message = "does not describe its columns; ask the buyer to export with federated=True"
        raise error("UNSUPPORTED", f"{path} {message}")
    return arrays


def _graph_read(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            content = file.read(_GRAPH_BYTES_MAX + 1)
    except FileNotFoundError:
        raise error("NOT_FOUND", f"{path}: no such file") from None
    if len(content) > _GRAPH_BYTES_MAX:
        raise error("LIMIT", f"{path}: a graph may have up to 1 MiB")
    return content


def _person(index: int, name: Any) -> str:
    """Returns a person's identifier in canonical form, so that 7, 7.0 and " 7" are the same.

    A person with two spellings would get twice the privacy budget.
    """
    name = name.item() if getattr(name, "ndim", None) == 0 else name
    if isinstance(name, numbers.Integral) or (isinstance(name, float) and name.is_integer()):
        return str(int(name))
    if isinstance(name, str) and name.split():
        return " ".join(name.split())
    raise error("INVALID", f"data, row {index}: its person must be a text or a whole number")


def _packed(rows: Rows, index: int, row: Mapping[Any, Any], dtype: str, of: list[Source]) -> bytes:
    """Returns one row of the array x or y as bytes. An array without fields gets a single zero."""
    parts = []
    for source in of:
        cell = rows._cell(index, row, source.key)
        try:
            values = source.read(cell)
            parts.append(values.astype(dtype))
            if parts[-1].dtype.kind == "u" and (parts[-1] != values).any():
                raise ValueError(f"has a value that is no {parts[-1].dtype}")
        except ValueError as cause:
            message = f"data, row {index}: the column {source.key!r} {cause}"
            raise error("INVALID", message) from None
    return b"".join(part.tobytes() for part in parts or [numpy.zeros(1, dtype)])


def _class_count(data: Any, key: str | int) -> int | None:
    """Returns the number of classes that the dataset declares for a column, or None.

    It understands torchvision's ImageFolder and the ClassLabel of Hugging Face datasets.
    """
    while isinstance(data, torch.utils.data.Subset):
        data = data.dataset
    features = getattr(data, "features", None)
    if isinstance(features, Mapping):
        names = getattr(features.get(key), "names", None)
    else:
        names = getattr(data, "classes", None) if key == 1 else None
    return len(names) if isinstance(names, (list, tuple)) else None


def _warn_of_differences(data: Any, sources: list[Source], people: Any) -> None:
    """Warns of unused columns, and of a number of classes that differs from the model's.

    Such data fits the graph, but may not mean the same as the buyer's examples.
    """
    used = {source.key for source in sources} | ({people} if isinstance(people, str) else set())
    row = _row_as_mapping(data[0])
    if unused := [key for key in row if key not in used and _tensor(row[key]) is not None]:
        logger.warning("the model does not take the columns %s, so they are left out", unused)
    for key, limit in {source.key: source.limit for source in sources if source.limit}.items():
        if (count := _class_count(data, key)) not in (None, limit):
            logger.warning(
                "the dataset numbers %d classes in the column %r, but the model has %d; "
                "check that each class has the same number as at the buyer",
                count,
                key,
                limit,
            )


@contextlib.contextmanager
def _private_folder(path: Path) -> Iterator[None]:
    """Creates a folder that only its owner can read, and removes it if the `with` block fails.

    Records are written straight into it, so that no copy of them is left anywhere else.
    """
    try:
        path.mkdir(0o700, parents=True)
    except FileExistsError:
        raise error("EXISTS", f"{path} exists; records are written into a new folder") from None
    try:
        yield
    except BaseException:
        shutil.rmtree(path, ignore_errors=True)
        raise


def _private_file(path: Path) -> IO[bytes]:
    return open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600))


def write_records(
    graph: Path, data: Any, people: str | Sequence[Any], out: Path, watch: Progress
) -> None:
    graph = graph / "graph.json" if graph.is_dir() else graph
    content = _graph_read(graph)
    arrays, rows = _layout(graph, content), Rows("data", data)
    names = list(people) if hasattr(people, "__len__") and not isinstance(people, str) else []
    if isinstance(people, Mapping) or not (isinstance(people, str) or len(names) == rows.count):
        expected = f"a column's name, or a list with the person of each of the {rows.count} rows"
        raise error("USAGE", f"people: expected {expected}")
    _warn_of_differences(data, [*arrays["x"][1], *arrays["y"][1]], people)
    numbers_of: dict[str, int] = {}
    with _private_folder(out), contextlib.ExitStack() as stack:
        stack.callback(watch.end_bar)
        files = {
            name: stack.enter_context(_private_file(out / name))
            for name in ("x.npy", "y.npy", "people.txt", "graph.json")
        }
        files["graph.json"].write(content)
        for array, (dtype, sources) in arrays.items():
            shape = rows.count, sum(prod(source.shape) for source in sources) or 1
            header = {"descr": dtype, "fortran_order": False, "shape": shape}
            numpy.lib.format.write_array_header_1_0(files[f"{array}.npy"], header)
        for index in range(rows.count):
            watch.check()
            row = _row_as_mapping(data[index])
            if isinstance(people, str) and people not in row:
                raise error("INVALID", f"data, row {index}: the column {people!r} is missing")
            person = _person(index, row[people] if isinstance(people, str) else names[index])
            # The worker needs to know only which records belong together, so no name is stored.
            files["people.txt"].write(b"%d\n" % numbers_of.setdefault(person, len(numbers_of)))
            for array, (dtype, sources) in arrays.items():
                files[f"{array}.npy"].write(_packed(rows, index, row, dtype, sources))
            watch.show("data", index + 1, rows.count, " rows")
