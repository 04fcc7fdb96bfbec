"""Tests which matmuls the profile int8/2 leaves in f32, through the losses and weights of jobs.

int8.py GRADMILL
"""

import json
import pathlib
import shutil
import struct

import tiny_chat as tiny
from eval_runs import run


def train(*settings):
    shutil.rmtree("out", ignore_errors=True)
    sets = [f"--set={setting}" for setting in settings]
    return json.loads(run("train", "job.json", "--out", "out", "--json", *sets)[0].splitlines()[-1])


def neuron_amplify(folder, doublings):
    """Scales one row of `up_proj` up and its column of `down_proj` down, which f32 cannot tell."""
    path = pathlib.Path(folder, "model.safetensors")
    data = bytearray(path.read_bytes())
    (size,) = struct.unpack_from("<Q", data)
    header = json.loads(data[8 : 8 + size])
    for name, stride, sign in ("up", 1, 1), ("down", tiny.WIDTH, -1):
        first = 8 + size + header[f"model.layers.0.mlp.{name}_proj.weight"]["data_offsets"][0]
        for at in range(first, first + 2 * stride * tiny.WIDTH, 2 * stride):
            (bits,) = struct.unpack_from("<H", data, at)
            struct.pack_into("<H", data, at, bits + sign * (doublings << 7))
    path.write_bytes(data)


def the_precision_keeps_its_profile_where_it_had_one():
    tiny.job(version=3, precision="int8")
    assert train()["params"] == train("profile=int8/1")["params"]
    whole = train("adapter=null")["params"]
    assert whole == train("adapter=null", "profile=int8/2")["params"]
    assert whole != train("adapter=null", "precision=f32")["params"]
    assert train("f32_forward=true")["profile"] == "int8/2"
    tiny.job(version=3, profile="int8/2")
    assert train("precision=int8")["profile"] == "int8/2"
    tiny.job(version=3, profile="int8/2", f32_forward=True)
    assert train("precision=bf16")["profile"] == "tensor24/2"


def an_f32_forward_pass_has_the_loss_of_f32_and_other_gradients():
    for adapter in {}, None:
        tiny.job(version=3, adapter=adapter, profile="int8/2")
        exact, mixed, coded = train("precision=f32"), train("f32_forward=true"), train()
        assert exact["loss_first"] == mixed["loss_first"] != coded["loss_first"]
        assert len({exact["params"], mixed["params"], coded["params"]}) == 3


def dpo_begins_at_ln_2():
    for adapter in {"modules_to_save": ["lm_head"]}, {"rank": 64}, None:
        fields = {"adapter": adapter, "objective": "dpo", "train": {"seq": 96}}
        tiny.job(tiny.PAIRS, version=3, profile="int8/2", model={"base": "sink"}, **fields)
        assert abs(train()["loss_first"] - 0.693147) < 1e-6


def an_mlp_with_a_massive_neuron_runs_forward_in_f32():
    def errors():
        exact = train("precision=f32")["loss_first"]
        return [abs(train(f"profile=int8/{n}")["loss_first"] - exact) for n in (1, 2)]

    for base, is_named in ("base", False), ("sink", True):
        tiny.job(version=3, model={"base": base}, profile="int8/2", train={"batch": 8})
        said = " ".join("".join(run("train", "job.json", "--dry-run")).split())
        assert ("forward pass is f32 in model.layers.0.mlp.*" in said) == is_named, said
        first, second = errors()
        assert second < first / 4 if is_named else second == first
    said = "".join(run("train", "job.json", "--dry-run", "--set", "model.quantize=nf4"))
    assert "massive" in said


def a_fused_mlp_is_examined_too():
    for base, is_named in ("base", False), ("sink", True):
        shutil.copytree(base, fused := f"fused-{base}")
        path = pathlib.Path(fused, "model.safetensors")
        data = path.read_bytes()
        (size,) = struct.unpack_from("<Q", data)
        header, layer = json.loads(data[8 : 8 + size]), "model.layers.0."
        for module, whole, parts in ("self_attn", "qkv", "qkv"), ("mlp", "gate_up", ("gate", "up")):
            old = [header.pop(f"{layer}{module}.{part}_proj.weight") for part in parts]
            header[f"{layer}{module}.{whole}_proj.weight"] = {
                "dtype": "BF16",
                "shape": [len(old) * tiny.WIDTH, tiny.WIDTH],
                "data_offsets": [old[0]["data_offsets"][0], old[-1]["data_offsets"][1]],
            }
        text = json.dumps(header).encode()
        path.write_bytes(struct.pack("<Q", len(text)) + text + data[8 + size :])
        config = tiny.read(f"{base}/config.json") | {"model_type": "phi3", "pad_token_id": 0}
        tiny.write(f"{fused}/config.json", config)
        tiny.job(version=3, model={"base": fused}, profile="int8/2")
        assert ("massive" in "".join(run("train", "job.json", "--dry-run"))) == is_named


def a_model_that_is_too_narrow_is_warned_of():
    tiny.WIDTH = 32
    tiny.model("narrow")
    tiny.WIDTH = 64
    for base in "base", "narrow":
        tiny.job(version=3, model={"base": base}, profile="int8/2")
        said = " ".join("".join(run("train", "job.json", "--dry-run")).split())
        assert ("has no effect" in said) == (base == "narrow")


def init_writes_the_latest_profile():
    tiny.job(version=3)
    run("init", "base", "data.jsonl", "--set", "precision=int8", "--out", "made.json")
    made = tiny.read("made.json")
    assert made["profile"] == "int8/2" and "precision" not in made


tiny.WIDTH = 64
tiny.model("base")
tiny.model("sink")
neuron_amplify("sink", 10)
the_precision_keeps_its_profile_where_it_had_one()
an_f32_forward_pass_has_the_loss_of_f32_and_other_gradients()
dpo_begins_at_ln_2()
an_mlp_with_a_massive_neuron_runs_forward_in_f32()
a_fused_mlp_is_examined_too()
a_model_that_is_too_narrow_is_warned_of()
init_writes_the_latest_profile()
