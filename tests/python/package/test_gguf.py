"""Tests `merge --gguf` without PyTorch. tests/training/model/compare_gguf.py compares it with llama.cpp."""

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys
import tarfile
import tracemalloc

import gguf
import gradmill
import numpy as np
import pytest

TESTS = pathlib.Path(__file__).parents[2]
GGUF, MODELFILE = pathlib.Path("merged/model.gguf"), pathlib.Path("merged/Modelfile")


def program(*words, code=0, installed=True):
    path = TESTS / "python/bin" if installed else "none"
    done = subprocess.run(
        [os.environ["GM_PROGRAM"], *map(str, words)],
        env=os.environ | {"PATH": f"{path}:/usr/bin:/bin"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == code, done.stderr
    return " ".join((done.stdout + done.stderr).split())


def tensors(path=GGUF):
    return {tensor.name: tensor for tensor in gguf.GGUFReader(path).tensors}


def config_change(folder, **fields):
    path = pathlib.Path(folder, "config.json")
    path.write_text(json.dumps(json.loads(path.read_text()) | fields))


@pytest.fixture
def adapter(job):
    return gradmill.train(**job, out="adapter", progress=False)


def test_the_file_has_the_merged_weights_in_every_type(adapter):
    gradmill.merge(adapter, out="merged")
    stored = gguf.utility.SafetensorsLocal(pathlib.Path("merged/model.safetensors")).tensors
    down, query = (
        stored[f"model.layers.0.{name}_proj.weight"].mmap_bytes().view(np.float32)
        for name in ("mlp.down", "self_attn.q")
    )
    for kind, error in (("f32", 0), ("f16", 2**-11), ("bf16", 2**-8), ("q8_0", 2**-7)):
        gradmill.merge("merged", gguf=True, gguf_type=kind, overwrite=True)
        found = tensors()["blk.0.ffn_down.weight"]
        assert found.tensor_type.name.lower() == kind and len(tensors()) == len(stored)
        values = gguf.dequantize(found.data, found.tensor_type).ravel()
        assert np.abs(values - down).max() <= error * np.abs(down).max()
    # The query matrix stays in f16, since its rows are too short for Q8_0. GGUF interleaves the two
    # halves of each head.
    order = [0, 4, 1, 5, 2, 6, 3, 7, 8, 12, 9, 13, 10, 14, 11, 15]
    wanted = query.reshape(16, 16)[order].astype(np.float16)
    assert np.array_equal(tensors()["blk.0.attn_q.weight"].data, wanted)


def test_the_file_names_every_token_that_ends_an_answer(base):
    shutil.copytree(base, "model")
    added = json.loads((base / "tokenizer.json").read_text())["added_tokens"]
    ids = {token["content"]: token["id"] for token in added}
    end, turn = ids["<|im_end|>"], ids["<|im_start|>"]
    stops = json.dumps({"eos_token_id": [end, turn, 200]})
    pathlib.Path("model/generation_config.json").write_text(stops)
    pathlib.Path("model/chat_template.jinja").write_text("{{ messages[0].content }}<|im_start|>")
    gradmill.merge("model", gguf=True)
    fields = gguf.GGUFReader("model/model.gguf").fields
    named = [fields[f"tokenizer.ggml.{kind}_token_id"].contents() for kind in ("eos", "eot", "eom")]
    assert named == [end, turn, 200]


def test_an_adapter_runs_only_on_its_own_base_unless_another_is_named(job, base):
    shutil.copytree(base, "base")
    gradmill.train(**job | {"base": "base"}, out="adapter", progress=False)
    gradmill.merge("adapter", out="tuned")
    shutil.copy("tuned/model.safetensors", "base")
    for use in (
        lambda: gradmill.merge("adapter", out="merged", gguf=True),
        lambda: gradmill.Model("adapter"),
        lambda: gradmill.evaluate("adapter", job["data"]),
        lambda: gradmill.evaluate("tuned", job["data"], against="adapter"),
    ):
        with pytest.raises(gradmill.InputError, match="base has other weights"):
            use()
    gradmill.Model("adapter", base="base").close()
    gradmill.merge("adapter", out="merged", base="base", gguf=True)


def test_memory_does_not_grow_with_the_model(base):
    def peak_bytes(layers):
        name = f"layers-{layers}"
        shutil.copytree(base, name)
        config_change(name, num_hidden_layers=layers, hidden_size=512, num_attention_heads=32)
        header, size = {}, 512 * 512 * 4
        for i in range(layers):
            entry = {
                "dtype": "F32",
                "shape": [512, 512],
                "data_offsets": [i * size, (i + 1) * size],
            }
            header[f"model.layers.{i}.self_attn.q_proj.weight"] = entry
        text = json.dumps(header).encode()
        with open(f"{name}/model.safetensors", "wb") as file:
            file.write(len(text).to_bytes(8, "little") + text)
            file.truncate(file.tell() + layers * size)
        tracemalloc.start()
        gradmill.merge(name, gguf=True)
        peak = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
        assert os.path.getsize(f"{name}/model.gguf") > layers * size
        return peak

    assert peak_bytes(32) < 4 << 20


def test_the_modelfile_names_the_file_only_if_there_is_one(adapter):
    program("merge", "adapter", "--out", "merged")
    assert "\nFROM .\n" in MODELFILE.read_text() and "--gguf" in MODELFILE.read_text()
    assert f"gguf {GGUF}" in program("merge", "merged", "--gguf")
    later = MODELFILE.read_text(), pathlib.Path("merged/provenance.json").read_text()
    assert "\nFROM ./model.gguf\n" in later[0] and "\nPARAMETER num_ctx 4096\n" in later[0]
    assert "--overwrite replaces it" in program("merge", "merged", "--gguf", code=4)
    program("merge", "adapter", "--out", "merged", "--overwrite", "--gguf")
    assert (MODELFILE.read_text(), pathlib.Path("merged/provenance.json").read_text()) == later
    program("merge", "adapter", "--out", "merged", "--overwrite")
    assert "\nFROM .\n" in MODELFILE.read_text() and not GGUF.exists()


def test_the_users_own_files_stay(adapter):
    program("merge", "adapter", "--out", "merged")
    MODELFILE.write_text("FROM mine\n")
    assert "is your own" in program("merge", "merged", "--gguf")
    assert "is not the new model" in program("merge", "adapter", "--out", "merged", "--overwrite")
    assert MODELFILE.read_text() == "FROM mine\n" and GGUF.exists()


def test_every_form_of_the_modelfile_replays_and_no_other(adapter, base, chats):
    def verify(folder):
        return gradmill.verify(folder, base=base, data=chats, replay="all", progress=False)

    gradmill.merge(adapter, out="merged")
    verify("merged")
    gradmill.merge("merged", gguf=True)
    verify("merged")
    path = pathlib.Path("merged/provenance.json")
    record = path.read_text()
    path.write_text(record.replace('"plain": false', '"plain": true'))
    # This regenerates the Modelfile from the falsified provenance.
    gradmill.merge("merged", gguf=True, overwrite=True)
    with pytest.raises(gradmill.Error, match='recorded "samples"'):
        verify("merged")
    path.write_text(record)
    pathlib.Path("merged/generation_config.json").write_text("{}")
    gradmill.merge("merged", gguf=True, overwrite=True)
    with pytest.raises(gradmill.Error, match="generation_config.json: does not have the digest"):
        verify("merged")


def test_released_results_replay_after_a_merge_of_today(monkeypatch):
    with tarfile.open(TESTS / "stored/provenance1-prompted.txz") as stored:
        stored.extractall(filter="data")
    monkeypatch.setenv("HF_HUB_CACHE", os.path.abspath("hub"))
    released = MODELFILE.read_text()
    program("merge", "adapter", "--out", "again")
    program("merge", "whole", "--gguf")
    assert "num_ctx" in pathlib.Path("again/Modelfile").read_text() and "num_ctx" not in released
    for folder in ("merged", "again", "whole"):
        words = ("--base", "org/base", "--data", "data.jsonl", "--replay", "all")
        assert "Reproduced" in program("verify", folder, *words)


def test_without_the_package_the_message_has_the_commands(adapter, monkeypatch):
    said = program(
        "merge", "adapter", "--out", "merged", "--gguf", "--half", code=3, installed=False
    )
    assert "`pip install 'gradmill[gguf]'`" in said and not GGUF.exists()
    program(*shlex.split(said.split("`")[3])[1:])
    assert tensors()["token_embd.weight"].tensor_type.name == "BF16"
    monkeypatch.setitem(sys.modules, "gguf", None)
    monkeypatch.delitem(sys.modules, "gradmill._gguf_model", raising=False)
    monkeypatch.delattr(gradmill, "_gguf_model", raising=False)
    with pytest.raises(gradmill.InputError, match=r"needs gguf: run `pip install 'gradmill\[gguf"):
        gradmill.merge("merged", gguf=True, overwrite=True)


@pytest.mark.parametrize(
    ("fields", "part"),
    [
        ({"model_type": "mistral"}, 'the family "mistral"'),
        ({"hidden_act": "gelu"}, 'the activation "gelu"'),
        ({"model_type": "qwen2", "use_sliding_window": True}, "a sliding window"),
        ({"rope_scaling": {"type": "longrope"}}, 'of the type "longrope"'),
    ],
)
def test_what_is_not_covered_gets_the_converters_command(base, fields, part):
    shutil.copytree(base, "a b")
    config_change("a b", **fields)
    with pytest.raises(gradmill.InputError, match=part) as refusal:
        gradmill.merge("a b", gguf=True, gguf_type="q8_0")
    command = "convert_hf_to_gguf.py 'a b' --outfile 'a b/model.gguf' --outtype q8_0"
    assert command in str(refusal.value) and not list(pathlib.Path("a b").glob("*gguf*"))
    assert "\nFROM ./model.gguf\n" in pathlib.Path("a b/Modelfile").read_text()


def test_a_damaged_model_and_wrong_options_are_refused(base):
    shutil.copytree(base, "merged")
    os.truncate("merged/model.safetensors", os.path.getsize("merged/model.safetensors") - 4)
    assert "could not be converted" in program("merge", "merged", "--gguf", code=3)
    assert not list(GGUF.parent.glob("*gguf*"))
    assert "needs --gguf" in program("merge", "merged", "--gguf-type", "f16", code=2)
    assert "expected f32" in program("merge", "merged", "--gguf", "--gguf-type", "q4", code=2)
    assert "leave out --out" in program("merge", "merged", "--gguf", "--out", "other", code=2)
