"""Creates the jobs in exported/, and records what PyTorch computes for them in float64.

  record_exported.py check   recomputes the records from the stored files, and compares
  record_exported.py write   creates everything anew

Each graph is written here by hand, beside the same model in PyTorch, so that the test covers the
graph format and not just what gradmill.export happens to write. compare_exported.py reads the
records.
"""
import json
import sys
from pathlib import Path

import numpy as np
import torch
import torch.nn.functional as F
from safetensors.torch import load_file, save_file

HERE = Path(__file__).parent / "exported"
B = [0, 1]  # A dimension that equals the batch size.
# Some parameters get PEFT's prefix, and `fetch` must not mistake them for an adapter.
PEFT = "base_model.model."
ROWS, VALIDATION_ROWS, STEPS, LR, DECAY = 48, 23, 8, 0.2, 0.05


class Graph:
    def __init__(self, parameters, frozen, constants, fields):
        self.json = {"model_type": "gradmill-graph", "version": 1, "fields": fields, "nodes": []}
        for key, shapes in ("parameters", parameters), ("frozen", frozen), ("constants", constants):
            self.json[key] = list(shapes.items())
        self.shapes = parameters | frozen | constants
        self.names = [*self.shapes, *(field[0] for field in fields)]

    def __getitem__(self, name):
        return self.names.index(name)

    def __call__(self, *node):
        self.json["nodes"].append(node)
        return len(self.names) + len(self.json["nodes"]) - 1


def tagger_graph():
    """Returns a graph that tags 4 tokens, each paired with a patch of a byte image, under a byte
    mask.
    """
    g = Graph({"head.weight": [5, 8], "head.bias": [5], "tokens": [11, 8], "places": [4, 8],
               "types": [4, 8], "conv": [8, 1, 2, 2], "norm.weight": [8],
               PEFT + "lora_A": [2, 8], PEFT + "lora_B": [8, 2]},
              {"query": [8, 8], "norm.bias": [8]}, {"identity": [16]},
              [["pixels", "x", [1, 4, 4]], ["ids", "y", [4]], ["mask", "x", [4]], ["tags", "y", [4]]])
    pixels = g("sub", [g["pixels"], g("fill", [], [128], [B, 1, 4, 4])])
    patches = g("reshape", [g("conv2d", [g("scale", [pixels], [0.002]), g["conv"]], [2, 2, 0, 0])], [], [B, 8, 4])
    identity = g("reshape", [g("add_row", [g("fill", [], [0], [B, 16]), g["identity"]])], [], [B, 4, 4])
    h = g("add", [g("embedding", [g["tokens"], g["ids"]]), g("matmul", [identity, patches], [0, 1, 1])])
    # Because they are added, these two parameters share a single gradient tensor.
    both = g("reshape", [g("add", [g["places"], g["types"]])], [], [32])
    h = g("reshape", [g("add_row", [g("reshape", [h], [], [B, 32]), both])], [], [B, 4, 8])
    h = g("layernorm", [h, g["norm.weight"], g["norm.bias"]], [1e-5])
    low = g("matmul", [g("dropout", [h], [0.25]), g[PEFT + "lora_A"]], [0, 1, 0])
    q = g("add", [g("matmul", [h, g["query"]], [0, 1, 0]), g("matmul", [low, g[PEFT + "lora_B"]], [0, 1, 0])])
    h = g("add", [h, g("gelu", [g("attention", [q, h, h], [2, 2, 0, 0.5])])])
    mask = g("matmul", [g("reshape", [g["mask"]], [], [B, 4, 1]), g("fill", [], [1], [1, 8])], [0, 0, 0])
    logits = g("matmul", [g("mul", [h, mask]), g["head.weight"], g["head.bias"]], [0, 1, 0])
    loss = g("cross_entropy", [logits, g["tags"]])
    g.json |= {"x": "u8", "y": "u32", "loss": loss, "count": loss, "logits": logits, "labels": g["tags"],
               "source": "Tagger", "notes": ["Dropout draws other numbers."]}
    g.json["parameters"] = [(name if name.startswith(PEFT) else PEFT + name, shape)
                            for name, shape in g.json["parameters"]]
    return g


def tagger_rows(draw, count):
    ids, mask = draw.integers(11, size=(count, 4)), np.arange(4) < draw.integers(1, 5, (count, 1))
    x = np.hstack([draw.integers(256, size=(count, 16)), mask]).astype(np.uint8)
    tags = np.where(mask, ids % 5, -100)
    tags[3] = -100  # This sample has no targets at all.
    return x, np.hstack([ids, tags]).astype(np.int32)


def tagger(weights, x, y):
    w = {name.removeprefix(PEFT): tensor for name, tensor in weights.items()}
    patches = F.conv2d((x[:, :16].view(-1, 1, 4, 4).double() - 128) * 0.002, w["conv"], stride=2)
    h = w["tokens"][y[:, :4]] + patches.flatten(2).mT + w["places"] + w["types"]
    h = F.layer_norm(h, [8], w["norm.weight"], w["norm.bias"])
    q = h @ w["query"].T + h @ w["lora_A"].T @ w["lora_B"].T
    q, k = (t.unflatten(2, (2, 4)).transpose(1, 2) for t in (q, h))
    h = h + F.gelu(F.scaled_dot_product_attention(q, k, k).transpose(1, 2).flatten(2))
    logits, tags = F.linear(h * x[:, 16:, None], w["head.weight"], w["head.bias"]), y[:, 4:].long()
    right = (logits.argmax(2) == tags).sum() / (tags != -100).sum()
    return F.cross_entropy(logits.flatten(0, 1), tags.flatten()), right.item()


def regressor_graph():
    """Returns a graph that centres readings of about 20000 by a matmul with ones, for which bf16 is
    too coarse.
    """
    g = Graph({"weight": [2, 8], "gain": [1]}, {}, {}, [["readings", "x", [8]], ["target", "x", [2]]])
    mean = g("matmul", [g["readings"], g("fill", [], [1], [8, 8])], [0, 0, 0])
    centred = g("sub", [g["readings"], g("scale", [mean], [1 / 8])])
    y = g("scale_by", [g("tanh", [g("matmul", [g("scale", [centred], [0.25]), g["weight"]], [0, 1, 0])]), g["gain"]])
    squares = g("sum_squares", [g("reshape", [g("sub", [y, g["target"]])], [], [[0, 2]])])
    loss = g("scale", [g("scale", [squares], [[1, 0, 0, 2]])], [B])
    g.json |= {"x": "f32", "y": "u8", "loss": loss}
    return g


def regressor_rows(draw, count):
    readings = 20000 + draw.integers(8, size=(count, 8))
    target = (readings[:, :2] - readings[:, 2:4]) / 8
    return np.hstack([readings, target]).astype(np.float32), np.zeros((count, 1), np.uint8)


def regressor(w, x, _):
    readings = x[:, :8].double()
    y = torch.tanh((readings - readings.mean(1, keepdim=True)) / 4 @ w["weight"].T) * w["gain"]
    return F.mse_loss(y, x[:, 8:].double()), None


MODELS = {"tagger": (tagger_graph, tagger_rows, tagger), "regressor": (regressor_graph, regressor_rows, regressor)}


def job_write(name):
    folder, graph, draw = HERE / name, MODELS[name][0]().json, np.random.default_rng(5)
    folder.mkdir(parents=True, exist_ok=True)
    text = json.dumps(graph).replace('], ["', '],\n  ["').replace('], "', '],\n "')
    (folder / "graph.json").write_text(text + "\n")
    weights = {key: torch.tensor(draw.normal(0, 0.5, shape), dtype=torch.float32)
               for key, shape in graph["parameters"] + graph["frozen"]}
    save_file(weights | {key: torch.eye(4).flatten() for key, _ in graph["constants"]}, folder / "model.safetensors")
    data = {"kind": "arrays"}
    for prefix, count in ("", ROWS), ("validation_", VALIDATION_ROWS):
        for key, array in zip("xy", MODELS[name][1](draw, count)):
            data[prefix + key] = f"{prefix}{key}.npy"
            np.save(folder / data[prefix + key], array)
    job = {"version": 3, "name": name, "model": {"config": "graph.json", "weights": "model.safetensors"},
           "data": data, "train": {"steps": STEPS, "batch": ROWS,
                                   "optimizer": {"name": "sgd", "lr": LR, "weight_decay": DECAY}}}
    (folder / "job.json").write_text(json.dumps(job, indent=2) + "\n")


def record(name):
    """Computes a job's reference results. Every step reads all samples, so their order is
    irrelevant.
    """
    folder, model = HERE / name, MODELS[name][2]
    x, y, *validation = (torch.from_numpy(np.load(folder / f"{key}.npy"))
                         for key in ("x", "y", "validation_x", "validation_y"))
    weights = {key: tensor.double() for key, tensor in load_file(folder / "model.safetensors").items()}
    trained = {key: weights[key].requires_grad_()
               for key, _ in json.loads((folder / "graph.json").read_text())["parameters"]}
    optimizer = torch.optim.SGD([{"params": [p], "weight_decay": DECAY * (p.dim() > 1)} for p in trained.values()], LR)
    out = {}

    def evaluate(side):
        loss, accuracy = model(weights, *validation)
        out[f"{side}.loss"] = loss.detach().view(1)
        if accuracy is not None:
            out[f"{side}.accuracy"] = torch.tensor([accuracy])

    evaluate("base")
    for step in range(STEPS):
        optimizer.zero_grad()
        loss = model(weights, x, y)[0]
        loss.backward()
        if step == 0:
            out |= {f"grad.{key}": p.grad.clone() for key, p in trained.items()} | {"grad.loss": loss.detach().view(1)}
        optimizer.step()
    evaluate("result")
    out |= {f"trained.{key}": p.detach() for key, p in trained.items()}
    return {key: tensor.float().contiguous() for key, tensor in out.items()}


def main(verb):
    for name in MODELS:
        path = HERE / name / "recorded.safetensors"
        if verb == "write":
            job_write(name)
            save_file(record(name), path)
        torch.testing.assert_close(load_file(path), record(name))
        print(f"{name}: the record is PyTorch's")


if __name__ == "__main__":
    main(*sys.argv[1:])
