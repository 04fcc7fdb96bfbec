"""Tests every config field that transformers reads for a model family.

compare_config_fields.py GRADMILL DIR [TYPE...]

These are the fields of the family's config class, and those that its model and attention masks look
up. Each is changed in a small model. Gradmill must then either refuse it and say how a job
overrides it, or give transformers' loss without a warning. If Gradmill says that transformers
ignores a field, changing it must not change that loss.
"""

import dataclasses
import inspect
import json
import pathlib
import re
import subprocess
import sys
import warnings

import torch
import transformers as hf

SIZES = {"hidden_size": 16, "intermediate_size": 24, "num_hidden_layers": 4, "vocab_size": 256}
SIZES |= {"num_attention_heads": 4, "num_key_value_heads": 2, "max_position_embeddings": 64}
IDS = {"pad_token_id": None, "bos_token_id": 1, "eos_token_id": 2}
SLIDING = {"use_sliding_window": True, "sliding_window": 3}
DELTA = {f"linear_{kind}_head_dim": 4 for kind in ("key", "value")}
DELTA |= {"linear_num_key_heads": 2, "linear_num_value_heads": 4, "head_dim": 16}
GEMMA = {"head_dim": 8, "sliding_window": 3, "sliding_window_pattern": 2}
GEMMA4 = {"head_dim": 8, "global_head_dim": 16, "sliding_window": 3}
SECOND_TABLE = {"hidden_size_per_layer_input": 8, "vocab_size_per_layer_input": 256}
EXPERTS = {"num_experts": 4, "moe_intermediate_size": 8}
SHARED = {"num_experts_per_tok": 2, "shared_expert_intermediate_size": 8}
GPT2 = {"n_embd": 16, "n_layer": 2, "n_head": 2, "n_positions": 64, "vocab_size": 256}
YARN = {"rope_type": "yarn", "factor": 4.0, "original_max_position_embeddings": 16}
LONGROPE = {"rope_type": "longrope", "short_factor": [1.0, 1.5], "long_factor": [3.0, 9.0]}
MINISTRAL = {"rope_type": "yarn", "factor": 4.0, "original_max_position_embeddings": 4}
MINISTRAL |= {"llama_4_scaling_beta": 0.5}
TIED = {"tie_word_embeddings": True}
FAMILIES = {
    "gpt2": GPT2 | IDS,
    "llama": SIZES | IDS | {"rope_parameters": LONGROPE},
    "granite": SIZES | IDS | {"rope_parameters": YARN | {"factor": 2.0}},
    **dict.fromkeys(("phi3", "olmo2"), SIZES | IDS),
    **dict.fromkeys(("mistral", "olmo3"), SIZES | IDS | {"sliding_window": 3}),
    **dict.fromkeys(("qwen2", "qwen3"), SIZES | IDS | SLIDING | {"max_window_layers": 1}),
    "smollm3": SIZES | IDS | SLIDING,
    "gemma3_text": SIZES | IDS | GEMMA,
    "qwen3_5_text": SIZES | IDS | DELTA,
    "granitemoe": SIZES | IDS | {"num_local_experts": 4, "num_experts_per_tok": 2},
    "qwen3_moe": SIZES | IDS | SLIDING | EXPERTS | {"num_experts_per_tok": 2},
    "qwen3_5_moe_text": SIZES | IDS | DELTA | EXPERTS | SHARED,
    "gemma4_text": SIZES | IDS | GEMMA4 | EXPERTS | SECOND_TABLE | {"top_k_experts": 2},
    "gemma4_unified_text": SIZES | IDS | GEMMA4,
    "ministral3": SIZES | IDS | {"head_dim": 8, "rope_parameters": MINISTRAL} | TIED,
    "lfm2": SIZES | IDS | {"full_attn_idxs": [1], "block_multiple_of": 6},
}
# These configs wrap a text model, and only their outer fields are tested. Their vision towers never
# see text.
WRAPPERS = {"gemma3": "gemma3_text", "qwen3_5": "qwen3_5_text", "mistral3": "ministral3"}
WRAPPERS |= {kind: f"{kind}_text" for kind in ("qwen3_5_moe", "gemma4", "gemma4_unified")}
OTHER = {
    **dict.fromkeys(("hidden_act", "hidden_activation", "activation_function"), "relu"),
    **dict.fromkeys(("rms_norm_eps", "layer_norm_epsilon", "norm_eps"), 0.1),
    **dict.fromkeys(("rope_parameters", "rope_scaling"), YARN),
    **dict.fromkeys(("rope_theta", "rope_local_base_freq"), 3.0),
    "id2label": {"0": "a"},
    "label2id": {"a": 0},
    "architectures": ["Other"],
    "problem_type": "regression",
    "dtype": "float32",
    "transformers_version": "4.0.0",
    "partial_rotary_factor": 0.5,
    "no_rope_layers": [0, 1, 1, 0],
    "full_attn_idxs": [0, 3],
    "tie_embedding": False,
    "is_causal": False,
    "per_layer_config": {"0": {"intermediate_size": 8}},
    "attn_logit_softcapping": 0.5,
    "final_logit_softcapping": 0.5,
    "use_bidirectional_attention": True,
}
STRANGERS = {"model_name": "x", "rope_interleaved": True, "use_mrope": True, "lm_head_bias": True}
STRANGERS |= {"attn_output_gate": False, "auto_map": {"AutoModelForCausalLM": "code.Model"}}
TEXT = b"High tide at five"


def fields_of(kind):
    config = hf.CONFIG_MAPPING[kind]
    of_class = {field.name for field in dataclasses.fields(config)} | set(config.attribute_map)
    if kind in WRAPPERS:
        return of_class - {"text_config"} - set(config.attribute_map), set()
    model = inspect.getmodule(hf.MODEL_FOR_CAUSAL_LM_MAPPING[config])
    source = "".join(map(inspect.getsource, (model, inspect.getmodule(config), hf.masking_utils)))
    asked = re.findall(r'(?:attr\((?:self\.)?config, |kwargs\.(?:pop|get)\()"([a-z_]+)"', source)
    return of_class, {*asked, "per_layer_config", "original_max_position_embeddings", *STRANGERS}


def value_of(config, name):
    """Returns a config field, avoiding getattr, which Gemma 4 refuses for per-layer fields."""
    return vars(config)[name] if name in vars(config) else getattr(config, name, None)


def changed(kind, name, value):
    if name == "layer_types":
        other = "linear_attention" if "qwen3_5" in kind else "sliding_attention"
        other = "conv" if kind == "lfm2" else other
        return ["full_attention", other, other, "full_attention"]
    if name == "rope_parameters" and (kind == "olmo3" or "gemma" in kind):
        return {"full_attention": YARN, "sliding_attention": {"rope_type": "default"}}
    if name in OTHER | STRANGERS:
        return (OTHER | STRANGERS)[name]
    if isinstance(value, bool):
        return not value
    if isinstance(value, (int, float)) and name not in (
        "no_rope_layer_interval",
        "max_window_layers",
    ):
        return 2 * value or (0.5 if isinstance(value, float) else 2)
    return value if isinstance(value, str) else 2


def reference(folder, fields):
    """Writes a model with this config, and returns its loss; None if transformers refuses it."""
    (folder / "config.json").write_text(json.dumps(fields))
    try:
        config = hf.AutoConfig.from_pretrained(folder, trust_remote_code=False)
        config = config.text_config if config.model_type in WRAPPERS else config
        config.tie_word_embeddings = fields.get("tie_word_embeddings", config.tie_word_embeddings)
        model = hf.AutoModelForCausalLM.from_config(
            config, attn_implementation="eager", trust_remote_code=False
        )
        torch.manual_seed(1)
        for parameter in model.eval().parameters():
            parameter.data.normal_(0, 0.4)
        ids = torch.tensor([list(TEXT)])
        logits = model(ids[:, :-1], use_cache=False, return_dict=True).logits
    except Exception:  # noqa: BLE001 - each class has its own
        return None
    model.save_pretrained(folder)
    (folder / "config.json").write_text(json.dumps(fields))
    return torch.nn.functional.cross_entropy(logits[0], ids[0, 1:]).item()


def ours(program, folder):
    command = [
        program,
        "train",
        folder / "job.json",
        "--out",
        folder / "out",
        "--overwrite",
        "--json",
    ]
    run = subprocess.run([*command, "--threads", "1"], capture_output=True, text=True, check=False)
    loss = json.loads(run.stdout.splitlines()[-1])["loss_first"] if run.returncode == 0 else None
    return loss, " ".join(run.stderr.split())


def family_check(program, folder, kind):
    """Tests each config field of one family, and returns a list of the failures."""
    given = FAMILIES.get(kind) or {
        "text_config": {"model_type": WRAPPERS[kind], **FAMILIES[WRAPPERS[kind]]}
    }
    start = {"model_type": kind, **given}
    defaults, plain = (
        hf.AutoConfig.for_model(**json.loads(json.dumps(start))),
        reference(folder, start),
    )
    of_class, others = fields_of(kind)
    counts, faults = dict.fromkeys(("implemented", "harmless", "refused", "warned of"), 0), []
    for name in sorted(of_class | others):
        fields = start | {name: changed(kind, name, value_of(defaults, name))}
        theirs = reference(folder, fields)
        loss, told = ours(program, folder)
        if f"{name} is ignored" in told:
            verdict, holds = "warned of", name not in of_class and theirs in (plain, None)
        elif loss is None:
            verdict, holds = "refused", "a job can override that" in told or theirs is None
        else:
            verdict = "harmless" if theirs in (plain, None) else "implemented"
            holds = theirs is None or abs(loss / theirs - 1) < 1e-5
        counts[verdict] += 1
        if not holds:
            faults.append(
                f"{kind}: {name} = {fields[name]}: {verdict}, {loss} for {theirs}; {told}"
            )
    print(f"{kind}: {counts}", flush=True)
    assert plain is not None and counts["harmless"] and counts["implemented"]
    return faults


def main(program, folder, kinds):
    torch.set_num_threads(1)
    torch.set_grad_enabled(False)
    warnings.simplefilter("ignore")
    hf.logging.set_verbosity(hf.logging.CRITICAL)
    hf.logging.disable_progress_bar()
    (folder / "text.txt").write_bytes(TEXT)
    data = {"kind": "bytes", "path": "text.txt", "validation": 0}
    train = {"steps": 1, "batch": 1, "seq": len(TEXT) - 1}
    job = {"version": 1, "name": "fields", "model": {"base": "."}, "data": data, "train": train}
    faults = []
    for kind in kinds or [*FAMILIES, *WRAPPERS]:
        # Models with experts can only be trained through an adapter.
        adapter = {"adapter": {}} if "moe" in kind or "gemma4" in kind else {}
        (folder / "job.json").write_text(json.dumps(job | adapter))
        faults += family_check(program, folder, kind)
    sys.exit("\n".join(faults) or 0)


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]), sys.argv[3:])
