"""A folder that `export` has written is a job like any other, also where there is no PyTorch."""

import pathlib
import shutil

import gradmill
import pytest

STORED = pathlib.Path(__file__).parents[2] / "training/model/exported/tagger"


@pytest.fixture
def folder():
    return pathlib.Path(shutil.copytree(STORED, "tagger"))


def test_the_folder_stands_for_its_job_file(folder, cli):
    run = gradmill.train(folder, out="result", steps=2, lr=0.01)
    changes = ("--set", "train.steps=2", "--set", "train.optimizer.lr=0.01")
    assert cli("train", folder / "job.json", "--out", "again", *changes)["params"] == run.params
    assert "loss_validation" in run.history[-1]
    assert gradmill.dry_run(folder, steps=2)["steps"] == 2
    assert gradmill.evaluate(run, folder)["summary"]
    assert gradmill.verify(run, inputs={"folder": folder}, replay="all")["level"] == "all"


def test_a_sweep(folder):
    runs = gradmill.sweep(folder, sweep={"lr": [0.01, 0.02]}, out="grid", steps=2).runs
    assert len({run.params for run in runs.values()}) == 2


@pytest.mark.parametrize("overwrite", [False, True])
def test_a_result_does_not_replace_the_starting_weights(folder, overwrite):
    before = (folder / "model.safetensors").read_bytes()
    with pytest.raises(gradmill.Error):
        gradmill.train(folder, out=folder, steps=1, overwrite=overwrite)
    assert (folder / "model.safetensors").read_bytes() == before
