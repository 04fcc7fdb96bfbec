"""Traces a step with a symbolic batch size, and finds the sizes for which the trace holds."""

from __future__ import annotations

import itertools

import sympy
import torch

from .._errors import error
from .rows import Batch
from .sizes import BATCH
from .step import Step

SAMPLES_MAX = 65536  # This is the largest batch of a job.
_GUARDED_SAMPLES_MAX = 4096
_PROBED_SAMPLES = 11, 13


def _fixing_place(program: torch.export.ExportedProgram) -> str:
    """Returns where the trace first took the batch size for one number, if PyTorch says so."""
    inputs = (node.meta.get("val") for node in program.graph.find_nodes(op="placeholder"))
    modes = (x.fake_mode for x in inputs if hasattr(x, "fake_mode"))
    guards = next(modes).shape_env.guards
    fixing = (x for x in guards if isinstance(x.expr, sympy.Eq) and len(x.expr.free_symbols) == 1)
    frames = (guard.sloc.framework_loc for guard in fixing)
    return next((f" at {x.filename}:{x.lineno}" for x in frames if hasattr(x, "lineno")), "")


def _allowed(program: torch.export.ExportedProgram, batch: Batch) -> range:
    """Returns the sizes around `samples` for which all that was assumed while tracing is true."""
    inputs, samples = program.graph.find_nodes(op="placeholder")[-len(batch.columns) :], len(batch)
    sizes = [node.meta["val"].shape[0] for node in inputs]
    if not all(isinstance(size, torch.SymInt) and size.node.expr.is_Symbol for size in sizes):
        raise error("UNSUPPORTED", f"the model's code fixes the batch size{_fixing_place(program)}")
    env, symbol = sizes[0].node.shape_env, sympy.Symbol("n", integer=True, positive=True)
    ranges = [env.var_to_range[size.node.expr] for size in sizes]
    low = max(int(each.lower) for each in ranges)
    high = min(int(min(each.upper, SAMPLES_MAX)) for each in ranges)
    exprs = (guard.expr for guard in env.guards)
    guards = {each.xreplace(dict.fromkeys(each.free_symbols, symbol)) for each in exprs}
    if not (guards := guards - {sympy.true}):
        return range(low, high + 1)

    def holds(size: int) -> bool:
        return all(guard.xreplace({symbol: sympy.Integer(size)}) for guard in guards)

    sides = range(samples - 1, low - 1, -1), range(samples + 1, min(high, _GUARDED_SAMPLES_MAX) + 1)
    below, above = (sum(1 for _ in itertools.takewhile(holds, side)) for side in sides)
    return range(samples - below, samples + above + 1)


class Trace:
    """The program that torch.export records for a step, in training mode or in eval mode.

    `samples` is its batch size, which is a formula unless it is `fixed`.
    """

    def __init__(self, step: Step, batch: Batch, training: bool, fixed: bool) -> None:
        self.program = step.traced(batch, training, fixed)
        self.samples = len(batch) if fixed else BATCH
        self.allowed = range(len(batch), len(batch) + 1)
        if not fixed:
            self.allowed = _allowed(self.program, batch)


def probes(rows: Batch, samples: int, allowed: range) -> tuple[Batch, Batch]:
    """Returns two batches, of different sizes if possible. The second starts one row later."""
    wanted = _PROBED_SAMPLES[0], max(_PROBED_SAMPLES[1], samples)
    first, second = (min(max(size, allowed[0]), allowed[-1]) for size in wanted)
    return rows.select(range(first)), rows.select(range(1, second + 1))


def rows_needed(samples: int) -> int:
    return max(_PROBED_SAMPLES[1], samples) + 1
