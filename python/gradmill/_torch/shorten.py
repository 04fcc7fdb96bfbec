"""An optimization pass that removes the work on tokens whose results are never read.

A classifier reads only the first token of the last layer, so everything after that layer's
attention is needed for that token alone. This saves a seventh of MiniLM's matmul work.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from .graph import Graph, Node
from .sizes import varies

# These operations work token by token. The number says how many of their first operands have a row
# for each token.
_ROW_OPERANDS = {
    **dict.fromkeys(("add", "sub", "mul", "div"), 2),
    **dict.fromkeys(("matmul", "layernorm", "rmsnorm", "add_row", "scale", "dropout"), 1),
    **dict.fromkeys(("relu", "gelu", "gelu_tanh", "silu", "sigmoid", "tanh"), 1),
}


def _works_by_rows(node: Node) -> bool:
    is_batched = node.op == "matmul" and node.attrs[2]
    return node.op in _ROW_OPERANDS and len(node.shape) == 3 and not is_batched


def _token_slice(g: Graph, node: Node, start: int, size: int) -> Node:
    """Slices a range of tokens out of a node.

    Unlike `algebra.narrow`, it never reuses a cached node, which might come too late in the graph.
    """
    samples, length, width = node.shape
    flat = g.add("reshape", [node], [], [samples, length * width])
    cut = g.add("slice_cols", [flat], [start * width, size * width], [samples, size * width])
    return g.add("reshape", [cut], [], [samples, size, width])


def _slice_hoist(
    g: Graph, cut: Node, nodes: Sequence[Node], users: Mapping[Node, set[Node]]
) -> None:
    """Hoists a slice of tokens above the nodes that compute other tokens only for it to discard."""
    flat, whole = cut.inputs[0], cut.inputs[0].origin
    if not _works_by_rows(whole) or users[flat] != {cut} or users[whole] != {flat}:
        return
    samples, length, width = whole.shape
    if varies([length, width, *cut.attrs]):
        return
    (start, before), (size, after) = (divmod(int(each), width) for each in cut.attrs)
    if flat.shape != (samples, length * width) or before or after or 2 * size > length:
        return
    short = {whole}
    for node in reversed(nodes):
        if _works_by_rows(node) and users[node] and users[node] <= short:
            short.add(node)

    first_new, copies = len(g.nodes), {}
    for node in (node for node in nodes if node in short):
        inputs = list(node.inputs)
        for at, source in enumerate(inputs[: _ROW_OPERANDS[node.op]]):
            if source not in copies:
                copies[source] = _token_slice(g, source, start, size)
            inputs[at] = copies[source]
        shape = [samples, size, node.shape[2]]
        copies[node] = g.add(node.op, inputs, node.attrs, shape, note=node.note)
    cut.op, cut.inputs, cut.attrs = "reshape", [copies[whole]], []
    at = g.nodes.index(cut)
    g.nodes[at:] = g.nodes[first_new:] + g.nodes[at:first_new]


def shorten(g: Graph, outputs: Sequence[Node]) -> None:
    nodes = g.needed(outputs)
    users: dict[Node, set[Node]] = {node: {node} if node in outputs else set() for node in nodes}
    for node in nodes:
        for source in node.inputs:
            users[source].add(node)
    for node in nodes:
        if node.op == "slice_cols":
            _slice_hoist(g, node, nodes, users)
