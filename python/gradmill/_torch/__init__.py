"""Turns a PyTorch model into a job. Only the modules of this package import torch.

The module `export` drives the process. `translate` walks the graph of torch.export, and looks each
operation up in a table of rules, which `rules`, `layers`, `attention` and `losses` fill. The rules
use `algebra` to add nodes to a `graph`. `document` merges the graphs for two batch sizes into one
graph.json, `files` writes it with the `rows` of a dataset, and `check` compares the outcome with
PyTorch.
"""
