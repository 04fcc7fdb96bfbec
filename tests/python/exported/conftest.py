"""Fixtures for the tests of `gradmill.export`, which need PyTorch, transformers, PEFT and timm."""

import copy
import json
import os
import pathlib
import socket
import subprocess

import gradmill
import numpy
import pytest
import safetensors.torch
import torch
from gradmill._torch import files
from torch.utils._python_dispatch import TorchDispatchMode


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("OCL_ICD_VENDORS", str(tmp_path))
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "")
    monkeypatch.setenv("GRADMILL_THREADS", os.environ.get("GRADMILL_THREADS", "1"))
    torch.set_num_threads(1)
    torch.manual_seed(0)


def graph_of_job():
    return json.loads(pathlib.Path("job/graph.json").read_text())


def operations_of_job():
    return {node[0] for node in graph_of_job()["nodes"]}


def padded(rows):
    """Pads dicts to their longest row, as a collator of transformers does."""
    fills = {"labels": -100, "input_ids": 1}
    columns = {name: [torch.as_tensor(row[name]) for row in rows] for name in rows[0]}
    for name, cells in columns.items():
        if cells[0].dim() == 1:
            columns[name] = torch.nn.utils.rnn.pad_sequence(cells, True, fills.get(name, 0))
    return [{name: cells[at] for name, cells in columns.items()} for at in range(len(rows))]


def torch_loss(model, rows, loss):
    rows = padded(rows) if isinstance(rows[0], dict) else rows
    batch = torch.utils.data.default_collate(rows)
    if loss is None:
        return model(**batch).loss
    result = loss(model, **batch) if isinstance(batch, dict) else loss(model, *batch)
    return result[0] if isinstance(result, tuple) else result


def ours_at(step, count):
    """Returns the order of the rows in a step of the job with one shard, and its random draws.

    A second job has random nodes at the same places, and running statistics that copy them.
    """
    graph = graph_of_job()
    random = {at: node for at, node in enumerate(graph["nodes"]) if node[0].startswith("random")}
    sizes = {at: [evaluated(size, count) for size in node[3]] for at, node in random.items()}
    shapes = {f"draw {at}": shape for at, shape in sizes.items()} | {"order": [count], "w": [1]}
    first = len(shapes) + 1
    nodes = [random.get(at, ["fill", [], [0], [1]]) for at in range(max(random, default=0) + 1)]
    start = first + len(nodes)
    nodes += [
        ["sub", [source, at]] for at, source in enumerate([*(first + n for n in random), first - 1])
    ]
    graph = {"model_type": "gradmill-graph", "version": 2, "x": "f32", "y": "f32"}
    graph |= {"parameters": list(shapes.items()), "fields": [["row", "x", []]], "nodes": nodes}
    graph |= {"statistics": [[at, start + at] for at in range(len(random) + 1)], "loss": first - 2}
    graph |= {"samples_min": count, "samples_max": count}
    folder = pathlib.Path("draws")
    folder.mkdir(exist_ok=True)
    files.write_model(folder, graph, {name: torch.zeros(shape) for name, shape in shapes.items()})
    for array in "xy":
        numpy.save(folder / f"{array}.npy", numpy.arange(count, dtype="f4")[:, None])
    train = {"steps": step + 1, "batch": count, "shards": 1, "optimizer": {"lr": 0}}
    gradmill.train(files.write_job(folder, "draws", {}, train), out="drawn", overwrite=True)
    found = safetensors.torch.load_file("drawn/model.safetensors")
    return found["order"].long().tolist(), [found[f"draw {at}"] for at in random]


def evaluated(size, count):
    return size if isinstance(size, int) else size[0] + size[1] * count


class Given(TorchDispatchMode):
    """Turns dropout off, and makes PyTorch's other random numbers from Gradmill's."""

    def __init__(self, draws):
        super().__init__()
        self.draws = draws

    def __torch_dispatch__(self, op, _types, args=(), kwargs=None):
        if op is torch.ops.aten.bernoulli_.float:
            return args[0].fill_(args[1] if len(args) > 1 else 0.5)
        name, y = (
            op.overloadpacket.__name__.rstrip("_").removesuffix("_like"),
            op(*args, **kwargs or {}),
        )
        given = {each.name: each.default_value for each in op._schema.arguments}
        given |= dict(zip(given, args))
        made = {
            "rand": lambda u: u,
            "randn": lambda z: z,
            "randint": lambda u: (
                (u * (given["high"] - given.get("low", 0))).floor() + given.get("low", 0)
            ),
            "uniform": lambda u: given["from"] + u * (given["to"] - given["from"]),
            "normal": lambda z: given["mean"] + z * given["std"],
            "exponential": lambda u: -u.log() / given["lambd"],
            "bernoulli": lambda u: u < given.get("p", args[0]),
        }
        if name in made and self.draws and self.draws[0].numel() == y.numel():
            y.copy_(made[name](self.draws.pop(0).view(y.shape)))
        return y


def training_copy(model):
    """Copies a model in training mode, in which a batch norm that has seen batches is frozen."""
    theirs = copy.deepcopy(model).train()
    for module in theirs.modules():
        if getattr(module, "num_batches_tracked", None):
            module.eval()
    return theirs


def compare_training(model, rows, loss=None, *, export=None, fixed=False, **settings):
    """Trains with full-batch SGD in Gradmill and in PyTorch, and compares how the weights moved.

    It shares no code with the comparison inside `export`. Unless it is `fixed`, the graph must
    serve other batch sizes too. The model ends with Gradmill's weights.
    """
    theirs = training_copy(model)
    gradmill.export(model, rows, loss=loss, out="job", overwrite=True, **export or {})
    graph = graph_of_job()
    assert (graph.get("samples_min", 1) == graph.get("samples_max")) == fixed
    return compare_steps(model, theirs, rows, loss, **settings)


def compare_steps(model, theirs, rows, loss, *, steps=2, lr=0.05, tolerance=1e-3, **settings):
    """Trains the folder "job", which was exported from the model, and a copy of the model."""
    start = copy.deepcopy(model.state_dict())
    run = gradmill.train(
        pathlib.Path("job"),
        out="result",
        overwrite=True,
        steps=steps,
        batch=len(rows),
        dropout=0,
        clip_norm=0,
        optimizer={"name": "sgd", "lr": lr},
        schedule={"name": "constant"},
        **settings,
    )
    run.load_into(model)

    optimizer = torch.optim.SGD([p for p in theirs.parameters() if p.requires_grad], lr=lr)
    losses = []
    for step in range(steps):
        order, draws = ours_at(step, len(rows))
        optimizer.zero_grad()
        with Given(draws):
            value = torch_loss(theirs, [rows[at] for at in order], loss)
            value.backward()
        optimizer.step()
        losses.append(value.item())
    assert [step["loss"] for step in run.history] == pytest.approx(losses, rel=1e-4, abs=1e-6)

    moved = wrong = worst = 0.0
    ours = model.state_dict()
    for name, expected in theirs.state_dict().items():
        if expected.equal(start[name]) and not name.endswith("bias"):
            assert ours[name].equal(start[name]), name
        if not expected.is_floating_point():
            assert ours[name].equal(expected), name
            continue
        moved += float((expected - start[name]).double().square().sum())
        wrong += float((expected - ours[name]).double().square().sum())
        worst = max(worst, float((expected - ours[name]).abs().max()))
    assert moved > 0
    print(f"no weight is off by more than {worst:.1e}")
    print(f"the relative error of the update is {(wrong / moved) ** 0.5:.1e}")
    assert (wrong / moved) ** 0.5 < tolerance
    return run


@pytest.fixture
def trains_like_pytorch():
    return compare_training


def free_address():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"tcp://127.0.0.1:{probe.getsockname()[1]}"


@pytest.fixture
def broker(tmp_path, monkeypatch):
    """Runs a broker with a worker."""
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    monkeypatch.setenv("GRADMILL_PRIORITY", "normal")
    words = [os.environ["GM_PROGRAM"], "up", "--listen", free_address()]
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as up:
        try:
            assert any("gradmill submit" in line for line in up.stdout)
            yield
        finally:
            up.terminate()
            up.communicate()


def has_one_hash(job):
    """Trains a job here and in the pool of the fixture `broker`, and replays all its steps."""
    alone = gradmill.train(job, out="alone")
    replay = ["verify", "alone", "--input", f"folder={job.parent}", "--replay", "all"]
    for words in (["submit", job, "--out", "pooled"], replay):
        words = [os.environ["GM_PROGRAM"], *words]
        done = subprocess.run(words, capture_output=True, text=True, timeout=900, check=False)
        assert done.returncode == 0, done.stderr
    weights = (pathlib.Path(out, "model.safetensors").read_bytes() for out in ("alone", "pooled"))
    assert next(weights) == next(weights)
    return alone


def job_change(job, **train):
    fields = json.loads(job.read_text())
    fields["train"] = {**fields["train"], **train}
    del fields["train"]["epochs"]
    job.write_text(json.dumps(fields))
    return job
