"""Copies the weights of a result into a PyTorch model."""

from __future__ import annotations

import json
import zlib
from collections.abc import Iterable
from pathlib import Path

import safetensors
import torch

from .._errors import error
from .._library import logger

# These dtypes round to the same bfloat16 checksum, so a model may be loaded in any of them.
_COMPARABLE = (torch.float64, torch.float32, torch.bfloat16)


def _checksum(tensor: torch.Tensor) -> int:
    rounded = tensor.detach().to("cpu", torch.bfloat16).flatten().contiguous()
    return zlib.crc32(rounded.view(torch.int16).numpy().astype("<i2", copy=False).data)


def _comparable_tensors(model: torch.nn.Module) -> dict[str, torch.Tensor]:
    named = (*model.named_parameters(remove_duplicate=False), *model.named_buffers())
    return {name: each for name, each in named if each.dtype in _COMPARABLE and not each.is_meta}


def checksums(
    model: torch.nn.Module, frozen: Iterable[str], learned: Iterable[str]
) -> dict[str, int]:
    """Checksums the frozen parameters and saved buffers, which a result needs but does not hold."""
    saved = model.state_dict().keys() - learned
    names = {*frozen, *(name for name, _ in model.named_buffers() if name in saved)}
    return {
        name: _checksum(each) for name, each in _comparable_tensors(model).items() if name in names
    }


def _compare_untrained(model: torch.nn.Module, exported: dict[str, int], strict: bool) -> None:
    tensors = _comparable_tensors(model)
    differing = [
        name for name in exported if name in tensors and _checksum(tensors[name]) != exported[name]
    ]
    if not differing:
        return
    more = f" and {len(differing) - 1} more" if len(differing) > 1 else ""
    message = (
        f"This is not the model that was trained: {differing[0]}{more} had other values in the "
        "export, and a result has no frozen parameters or buffers. Build the model from the same "
        "checkpoint and with the same seed"
    )
    if strict:
        raise error("INVALID", f"{message}, or pass strict=False.")
    logger.warning("%s.", message)


def load_into(folder: Path, model: torch.nn.Module, strict: bool) -> None:
    """Loads the trained weights, after checking that the model has each one in the right shape."""
    if not folder.is_dir():
        raise error("NOT_FOUND", f"{folder}: no such folder")
    config = folder / "config.json"
    graph = json.loads(config.read_bytes()) if config.is_file() else {}
    if graph.get("model_type") != "gradmill-graph":
        raise error(
            "USAGE",
            f"{folder} is not the result of an exported model; load other results with the "
            "from_pretrained of transformers or PEFT",
        )
    renamed = graph.get("pytorch", {}).get("names", {})
    parameters = dict(model.named_parameters(remove_duplicate=False))
    parameters.update(model.named_buffers(remove_duplicate=False))
    targets = {}
    for stored, shape, *_ in graph["parameters"]:
        name = renamed.get(stored, stored)
        if name not in parameters:
            raise error(
                "INVALID", f"the model has no parameter {name}; pass the one that was exported"
            )
        if (found := list(parameters[name].shape) or [1]) != shape:
            raise error("INVALID", f"{name} is {found} in the model, but {shape} in {folder}")
        if parameters[name].is_meta:
            raise error("INVALID", f"{name} is on the meta device, which holds no values")
        targets[stored] = parameters[name]
    _compare_untrained(model, graph.get("pytorch", {}).get("untrained", {}), strict)
    with safetensors.safe_open(folder / "model.safetensors", "pt") as weights, torch.no_grad():
        for stored, parameter in targets.items():
            values = weights.get_tensor(stored).view(parameter.shape)
            parameter.copy_(values if parameter.is_floating_point() else values.round())
