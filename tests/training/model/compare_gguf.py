"""Checks that `merge --gguf` writes what llama.cpp's converter writes.

compare_gguf.py GRADMILL DIR

The vocabularies of Llama 3 and Qwen are rebuilt from llama.cpp's own test files, and the converter
recognizes them by their hashes. Gradmill's converter runs in a Python without PyTorch.
"""

import json
import logging
import os
import pathlib
import runpy
import shutil
import subprocess
import sys

SOURCES = pathlib.Path(__file__).resolve().parents[3]
LLAMA_CPP = SOURCES / "build-llama-source"
sys.path[:0] = [str(LLAMA_CPP), str(LLAMA_CPP / "gguf-py")]

import gguf
import numpy as np
import sentencepiece
import tokenizers
import torch
import transformers as hf
from tokenizers import pre_tokenizers, processors

CHATS = SOURCES / "examples/chat/chats.jsonl"
TYPES = ("f32", "f16", "bf16", "q8_0")
# The MLP's width is no multiple of 32, so one tensor of each layer cannot be in Q8_0.
SIZES = {"hidden_size": 64, "intermediate_size": 48, "num_hidden_layers": 2}
SIZES |= {"num_attention_heads": 8, "num_key_value_heads": 2, "max_position_embeddings": 512}
LLAMA3 = {"rope_type": "llama3", "rope_theta": 500000.0, "factor": 32.0, "low_freq_factor": 1.0}
LLAMA3 |= {"high_freq_factor": 4.0, "original_max_position_embeddings": 256}
YARN = {"rope_type": "yarn", "rope_theta": 1e6, "factor": 4.0, "beta_fast": 16.0}
YARN |= {"original_max_position_embeddings": 128}
WORDS = r"(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}%s"
WORDS += r"| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+"


def run(*words):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def published(name, digits, whole_words, first, **special):
    fields = gguf.GGUFReader(LLAMA_CPP / f"models/ggml-vocab-{name}.gguf").fields
    texts, kinds, merges = (
        fields[f"tokenizer.ggml.{key}"].contents() for key in ("tokens", "token_type", "merges")
    )
    vocab = {text: i for i, text in enumerate(texts) if kinds[i] == gguf.TokenType.NORMAL}
    pairs = [tuple(merge.split(" ")) for merge in merges]
    made = tokenizers.Tokenizer(tokenizers.models.BPE(vocab, pairs, ignore_merges=whole_words))
    split = pre_tokenizers.Split(tokenizers.Regex(WORDS % digits), "isolated")
    level = pre_tokenizers.ByteLevel(add_prefix_space=False, use_regex=False)
    made.pre_tokenizer = pre_tokenizers.Sequence([split, level])
    made.decoder = tokenizers.decoders.ByteLevel()
    made.add_special_tokens([t for t, kind in zip(texts, kinds) if kind == gguf.TokenType.CONTROL])
    made.post_processor = processors.ByteLevel()
    if first:
        marks = [(first, made.token_to_id(first))]
        begin = processors.TemplateProcessing(single=f"{first} $A", special_tokens=marks)
        made.post_processor = processors.Sequence([made.post_processor, begin])
    else:
        made.normalizer = tokenizers.normalizers.NFC()
        made.add_tokens(["<think>", "<|fim_pad|>"])
    return hf.PreTrainedTokenizerFast(tokenizer_object=made, bos_token=first, **special)


def pieces():
    os.mkdir("pieces")
    options = {"model_type": "bpe", "vocab_size": 512, "byte_fallback": True, "minloglevel": 2}
    options |= {"normalization_rule_name": "identity", "remove_extra_whitespaces": False}
    sentencepiece.SentencePieceTrainer.train(
        input=CHATS, model_prefix="pieces/tokenizer", **options
    )
    return hf.LlamaTokenizer.from_pretrained("pieces", add_bos_token=True)


def adapter_train(kind, tokenizer, spare_rows=0, omitted=(), **settings):
    shutil.rmtree("base", ignore_errors=True)
    size = len(tokenizer) + spare_rows
    config = hf.AutoConfig.for_model(kind, **SIZES | settings, vocab_size=size)
    model = hf.AutoModelForCausalLM.from_config(config)
    # Randomize every parameter, since norms and biases would start as constants.
    for parameter in model.parameters():
        torch.nn.init.normal_(parameter, std=0.2)
    model.generation_config.update(do_sample=True, top_k=20, repetition_penalty=1.1)
    model.to(torch.bfloat16).save_pretrained("base")
    tokenizer.chat_template = "{% for m in messages %}{{ m.role }}: {{ m.content }}\n{% endfor %}"
    tokenizer.save_pretrained("base")
    if isinstance(tokenizer, hf.LlamaTokenizer):
        shutil.copy("pieces/tokenizer.model", "base")
    saved = json.loads(pathlib.Path("base/config.json").read_text())
    kept = {name: value for name, value in saved.items() if name not in omitted}
    pathlib.Path("base/config.json").write_text(json.dumps(kept))
    pathlib.Path("texts.jsonl").write_text('{"text": "The tide turns at noon."}\n' * 4)
    job = {"version": 3, "name": kind, "model": {"base": "base"}, "adapter": {}}
    job |= {"data": {"path": "texts.jsonl", "validation": 0}, "train": {"steps": 1, "seq": 8}}
    pathlib.Path("job.json").write_text(json.dumps(job))
    shutil.rmtree("adapter", ignore_errors=True)
    run(PROGRAM, "train", "job.json", "--out", "adapter", "--threads", 1)


def merge(*words):
    shutil.rmtree("merged", ignore_errors=True)
    run(PROGRAM, "merge", "adapter", "--out", "merged", "--gguf", *words)


def contents(path):
    reader = gguf.GGUFReader(path)
    fields = {name: (field.types, field.contents()) for name, field in reader.fields.items()}
    return fields, {tensor.name: tensor for tensor in reader.tensors}


def compare(kind, *words):
    """Compares our GGUF file with the converter's, and returns its metadata and tensors."""
    merge("--gguf-type", kind, *words)
    sys.argv = ["convert", "merged", "--outfile", "theirs.gguf", "--outtype", kind]
    runpy.run_path(str(LLAMA_CPP / "convert_hf_to_gguf.py"), run_name="__main__")
    (ours, tensors), (theirs, wanted) = contents("merged/model.gguf"), contents("theirs.gguf")
    differing = [name for name in ours | theirs if ours.get(name) != theirs.get(name)]
    assert not differing, [(n, str(ours.get(n))[-99:], str(theirs.get(n))[-99:]) for n in differing]
    assert tensors.keys() == wanted.keys()
    for name, tensor in tensors.items():
        assert tensor.tensor_type == wanted[name].tensor_type, name
        assert list(tensor.shape) == list(wanted[name].shape), name
        if name == "rope_freqs.weight":  # The converter computes these in f32, and we in f64.
            np.testing.assert_allclose(tensor.data, wanted[name].data, rtol=2e-6)
            assert len(set(tensor.data)) > 2
        else:
            assert tensor.data.tobytes() == wanted[name].data.tobytes(), name
    settings = {name: value for name, (_, value) in ours.items()}
    found = (settings["general.architecture"], settings["tokenizer.ggml.pre"], kind, *words)
    print(*found, f"equals the converter's: {len(ours)} fields, {len(tensors)} tensors", flush=True)
    return settings, tensors


def test_every_family_in_every_type(tokenizer):
    families = [
        ("llama", {"attention_bias": True, "mlp_bias": True}),
        ("llama", {"tie_word_embeddings": True, "head_dim": 32, "rope_parameters": LLAMA3}),
        ("qwen2", {"tie_word_embeddings": True, "spare_rows": 5}),
        ("qwen3", {"head_dim": 16}),
    ]
    for family, settings in families:
        adapter_train(family, tokenizer, **settings)
        for kind in TYPES:
            tensors = compare(kind)[1]
            assert ("output.weight" in tensors) != settings.get("tie_word_embeddings", False)
        compare("q8_0", "--half")


def test_other_configs(tokenizer):
    older = ("head_dim", "rope_parameters", "rms_norm_eps", "num_key_value_heads")
    adapter_train("llama", tokenizer, num_key_value_heads=8, omitted=older)
    compare("bf16", "--half")
    linear = {"rope_type": "linear", "rope_theta": 1e5, "factor": 2.0}
    for family, rope in (("llama", linear), ("qwen2", YARN)):
        adapter_train(family, tokenizer, rope_parameters=rope)
        assert compare("f16")[0][f"{family}.rope.scaling.type"] == rope["rope_type"]


def test_pieces_without_their_model_file(tokenizer):
    """Without tokenizer.model, the converter gives all pieces the same score, so this compares how
    llama.cpp tokenizes a text instead.
    """
    adapter_train("llama", tokenizer)
    for folder in ("base", "adapter"):
        os.remove(f"{folder}/tokenizer.model")
    merge()
    assert not os.path.exists("merged/tokenizer.model")
    text = " ".join(json.loads(line)["messages"][1]["content"] for line in CHATS.open())[:3000]
    words = ("-m", "merged/model.gguf", "--ids", "--no-escape", "--log-disable", "-p", text)
    ids = run(SOURCES / "build-llama/bin/llama-tokenize", *words)
    assert json.loads(ids) == tokenizer(text).input_ids
    print("llama.cpp finds the tokens of transformers without tokenizer.model", flush=True)


def test_published_byte_pairs():
    llama = published("llama-bpe", "{1,3}", True, "<|begin_of_text|>", eos_token="<|eot_id|>")
    ends = llama.eos_token_id  # Only we would also name another one in the GGUF file.
    adapter_train("llama", llama, head_dim=32, rope_parameters=LLAMA3, eos_token_id=ends)
    assert compare("bf16")[0]["tokenizer.ggml.pre"] == "llama-bpe"
    qwen = published("qwen2", "", False, None, eos_token="<|im_end|>")
    for family, kind in (("qwen2", "f16"), ("qwen3", "q8_0")):
        adapter_train(family, qwen, spare_rows=7, tie_word_embeddings=True, head_dim=8)
        assert compare(kind)[0]["tokenizer.ggml.pre"] == "qwen2"
    # Load the tokenizer generically, since its own class would save it without the step that splits
    # digits.
    smollm = hf.PreTrainedTokenizerFast.from_pretrained("HuggingFaceTB/SmolLM2-135M-Instruct")
    adapter_train("llama", smollm, tie_word_embeddings=True)
    assert compare("f32")[0]["tokenizer.ggml.pre"] == "smollm"


PROGRAM = pathlib.Path(sys.argv[1]).resolve()
os.chdir(sys.argv[2])
os.environ["PATH"] = f"{SOURCES / 'tests/python/bin'}:{os.environ['PATH']}"
os.environ.setdefault("GRADMILL_LIBRARY", str(PROGRAM.parents[1] / "api/libgradmill.so"))
logging.disable(logging.WARNING)
torch.manual_seed(0)
torch.set_num_threads(1)
SENTENCEPIECE = pieces()
test_every_family_in_every_type(SENTENCEPIECE)
test_other_configs(SENTENCEPIECE)
test_pieces_without_their_model_file(SENTENCEPIECE)
test_published_byte_pairs()
