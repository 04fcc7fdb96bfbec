"""Fixtures for the tests of `gradmill.export`, which need PyTorch, transformers, PEFT and timm."""

import copy
import json
import os
import pathlib

import gradmill
import pytest
import torch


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


def torch_loss(model, rows, loss):
    batch = torch.utils.data.default_collate(rows)
    if loss is None:
        return model(**batch).loss
    result = loss(model, **batch) if isinstance(batch, dict) else loss(model, *batch)
    return result[0] if isinstance(result, tuple) else result


def compare_training(model, rows, loss=None, *, steps=2, lr=0.05, tolerance=1e-3, **settings):
    """Trains with full-batch SGD in Gradmill and in PyTorch, and compares how the weights moved.

    It shares no code with the comparison inside `export`. Eval mode turns PyTorch's dropout off and
    freezes its batch norm. The model ends with Gradmill's weights.
    """
    theirs = copy.deepcopy(model).eval()
    start = copy.deepcopy(model.state_dict())
    gradmill.export(model, rows, loss=loss, out="job", overwrite=True)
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
    for _ in range(steps):
        optimizer.zero_grad()
        value = torch_loss(theirs, rows, loss)
        value.backward()
        optimizer.step()
        losses.append(value.item())
    assert [step["loss"] for step in run.history] == pytest.approx(losses, rel=1e-4, abs=1e-6)

    moved = wrong = 0.0
    ours = model.state_dict()
    for name, expected in theirs.state_dict().items():
        if expected.equal(start[name]) and not name.endswith("bias"):
            assert ours[name].equal(start[name]), name
        moved += float((expected - start[name]).double().square().sum())
        wrong += float((expected - ours[name]).double().square().sum())
    assert moved > 0
    print(f"the relative error of the update is {(wrong / moved) ** 0.5:.1e}")
    assert (wrong / moved) ** 0.5 < tolerance
    return run


@pytest.fixture
def trains_like_pytorch():
    return compare_training
