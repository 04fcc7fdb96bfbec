"""Reproducible training on this machine or through a broker. See docs/reference/python.md."""

from . import _library
from ._errors import CancelledError, Error, InputError, NotFoundError, RefusedError
from ._eval import evaluate
from ._export import export, load_into, write_records
from ._init import init
from ._local import Model, Run, bench, devices, dry_run, generate, merge, pull, train
from ._market import Broker, Job, Worker, join
from ._schema import tool_schema
from ._sweep import Sweep, sweep
from ._verify import verify

__all__ = [
    "Broker",
    "CancelledError",
    "Error",
    "InputError",
    "Job",
    "Model",
    "NotFoundError",
    "RefusedError",
    "Run",
    "Sweep",
    "Worker",
    "bench",
    "devices",
    "dry_run",
    "evaluate",
    "export",
    "generate",
    "init",
    "join",
    "load_into",
    "merge",
    "pull",
    "sweep",
    "tool_schema",
    "train",
    "verify",
    "write_records",
]
__version__: str = _library.version()

# This makes tracebacks and pickles use the public names instead of the private modules'.
for _name in __all__:
    globals()[_name].__module__ = __name__
