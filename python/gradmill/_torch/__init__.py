"""Turns a PyTorch model into a job. Only the modules of this package import torch.

`export` has the steps. `translate` walks the graph of torch.export, and looks each operation up in
the table that `rules`, `layers`, `attention` and `losses` fill. Those are written with `algebra`,
which adds nodes to a `graph`. `document` makes one graph.json of the graphs for two batch sizes,
`files` writes it with the `rows` of a dataset, and `check` compares the outcome with PyTorch.
"""
