"""Keeps the public API stable: names.txt may gain names and arguments, but never lose any."""

import inspect
import os
import pathlib
import pickle
import re
import subprocess
import sys

import gradmill
import pytest
from gradmill import _job, _local, _market

HERE = pathlib.Path(__file__).parent
DOCS = HERE.parents[2] / "docs/reference"


def signature(function):
    given = inspect.signature(function)
    bare = [p.replace(annotation=p.empty) for p in given.parameters.values() if p.name != "self"]
    return f"{inspect.Signature(bare)} -> {given.return_annotation}".removesuffix(" -> None")


def listing():
    for name in gradmill.__all__:
        value = getattr(gradmill, name)
        if not inspect.isclass(value):
            yield name + signature(value)
        elif issubclass(value, gradmill.Error) and value is not gradmill.Error:
            yield f"{name}: {', '.join(parent.__name__ for parent in value.__bases__)}"
        else:
            yield name + signature(value.__init__)
            for method, function in inspect.getmembers(value, inspect.isfunction):
                if not method.startswith("_"):
                    yield f"{name}.{method}{signature(function)}"
    yield "job keywords: " + " ".join(_job.FIELDS)


def test_names_and_signatures():
    assert list(listing()) == (HERE / "names.txt").read_text().splitlines()
    assert {n for n in dir(gradmill) if n[0] != "_"} - {"server"} == set(gradmill.__all__)


def test_the_manual_has_every_name():
    manual = (DOCS / "python.md").read_text()
    for name in (*gradmill.__all__, *_job.FIELDS, *_local.TRAIN_OPTIONS, *_market.SUBMIT_OPTIONS):
        assert re.search(rf"`{name}\b", manual), name


@pytest.mark.parametrize(
    ("verb", "keywords", "others"),
    [
        ("train", _local.TRAIN_OPTIONS, "out resume profile sweep"),
        ("submit", _market.SUBMIT_OPTIONS, "broker broker_key proxy key state wait out sweep"),
    ],
)
def test_keywords_keep_up_with_the_verbs(verb, keywords, others):
    text = subprocess.check_output([os.environ["GM_PROGRAM"], verb, "--help-all"], text=True)
    found = {name.replace("-", "_") for name in re.findall(r"^  --([a-z-]+)", text, re.MULTILINE)}
    names = {name.rstrip("_") for name in keywords}
    assert found == {*names, *others.split(), "set", "dry_run", "json", "help"}


def test_errors_pickle():
    with pytest.raises(gradmill.NotFoundError, match="nothing") as caught:
        gradmill.verify("nothing")
    caught.value.result["step"] = 3
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (type(copy), copy.status, copy.result) == (caught.type, "NOT_FOUND", {"step": 3})
    assert str(copy) == copy.message == caught.value.message


def test_only_export_needs_torch():
    code = """import sys
sys.modules["torch"] = None
import gradmill
try:
    gradmill.export(None, [], out="job")
except gradmill.InputError as failure:
    print(failure)"""
    assert "gradmill[torch]" in subprocess.check_output([sys.executable, "-c", code], text=True)


def test_devices():
    assert gradmill.devices(no_test=True)[0]["device"] == "cpu"
    with pytest.raises(gradmill.InputError, match="quik"):
        gradmill.bench(quik=True)
