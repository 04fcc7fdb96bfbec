"""Copies the weights of a result into a PyTorch model."""

from __future__ import annotations

import json
from pathlib import Path

import safetensors
import torch

from .._errors import error


def load_into(folder: Path, model: torch.nn.Module) -> None:
    """Changes nothing unless the model has every trained parameter, in its shape."""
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
    targets = {}
    for stored, shape in graph["parameters"]:
        name = renamed.get(stored, stored)
        if name not in parameters:
            raise error(
                "INVALID", f"the model has no parameter {name}; pass the one that was exported"
            )
        if (found := list(parameters[name].shape) or [1]) != shape:
            raise error("INVALID", f"{name} is {found} in the model, but {shape} in {folder}")
        targets[stored] = parameters[name]
    with safetensors.safe_open(folder / "model.safetensors", "pt") as weights, torch.no_grad():
        for stored, parameter in targets.items():
            parameter.copy_(weights.get_tensor(stored).view(parameter.shape))
