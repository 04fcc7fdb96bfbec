"""Tests published tokenizers, and the conversion of results for llama.cpp.

compare_published.py GRADMILL DIR

Small Phi-3 and Gemma 3 results must convert to GGUF with a SentencePiece vocabulary. Mistral NeMo's
tokenizer must give the same ids as transformers. An old Llama tokenizer must cause a warning
exactly when transformers reads it differently.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys

import gguf
import mistral_common
import sentencepiece
import tokenizers
import transformers as hf
from transformers.integrations.mistral import convert_tekken_tokenizer

SOURCES = pathlib.Path(__file__).resolve().parents[3]
CHATS = SOURCES / "examples/chat/chats.jsonl"
SIZES = {"hidden_size": 32, "intermediate_size": 32, "num_hidden_layers": 1, "head_dim": 16}
SIZES |= {"num_attention_heads": 2, "num_key_value_heads": 2, "pad_token_id": 0}
TEXTS = [
    "It's the KEEPER'S lamp, isn't it? We'll see: camelCaseWord, HTTPServer2.",
    "In 1875 it cost 12,345.60 francs/year\r\n\n/usr/bin//x  \n\tend ",
    "Übermäßig große Wellen; Ελληνικά; русский Текст; 灯塔の光; ǅx é́; नमस्ते 🌊🌊",
    "[INST]Is it foggy?[/INST]Aye.</s>",
]


def gradmill(*words):
    run = subprocess.run([PROGRAM, *map(str, words)], capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stderr
    return run


def base_write(name, kind, tokenizer):
    config = hf.AutoConfig.for_model(kind, **SIZES, vocab_size=len(tokenizer), eos_token_id=2)
    hf.AutoModelForCausalLM.from_config(config).save_pretrained(name)
    tokenizer.save_pretrained(name)
    pathlib.Path("texts.jsonl").write_text("".join(json.dumps({"text": t}) + "\n" for t in TEXTS))
    job = {
        "version": 1,
        "name": name,
        "model": {"base": name},
        "adapter": {},
        "data": {"path": "texts.jsonl"},
    }
    pathlib.Path("job.json").write_text(json.dumps(job | {"train": {"steps": 1, "seq": 16}}))


def ids(folder, text):
    run = gradmill("generate", folder, "--prompt", text, "--tokens", 1, "--json")
    return json.loads(run.stdout)["prompt_tokens"]


def pieces_train():
    os.mkdir("pieces")
    sentencepiece.SentencePieceTrainer.train(
        input=CHATS,
        model_prefix="pieces/tokenizer",
        model_type="bpe",
        vocab_size=512,
        byte_fallback=True,
        minloglevel=2,
    )


def conversion_check(kind, tokenizer):
    base_write(kind, kind, tokenizer.from_pretrained("pieces", unk_token="<unk>"))
    shutil.copy("pieces/tokenizer.model", kind)
    gradmill("train", "job.json", "--out", f"{kind}-adapter")
    gradmill("merge", f"{kind}-adapter", "--out", f"{kind}-merged")
    gradmill("train", "job.json", "--set", "adapter=null", "--out", f"{kind}-whole")
    for result in (f"{kind}-merged", f"{kind}-whole"):
        converter = SOURCES / "build-llama-source/convert_hf_to_gguf.py"
        command = [sys.executable, converter, result, "--outfile", "out.gguf", "--outtype", "f32"]
        run = subprocess.run(command, capture_output=True, text=True, check=False)
        assert run.returncode == 0, run.stderr[-2000:]
        assert gguf.GGUFReader("out.gguf").fields["tokenizer.ggml.model"].contents() == "llama"
    print(f"{kind}: converts")


def nemo_check():
    tekken = pathlib.Path(mistral_common.__file__).parent / "data/tekken_240718.json"
    base_write("nemo", "mistral", convert_tekken_tokenizer(str(tekken)))
    theirs = hf.AutoTokenizer.from_pretrained("nemo")
    pattern = json.loads(tekken.read_bytes())["config"]["pattern"]
    assert json.dumps(pattern) in pathlib.Path("nemo/tokenizer.json").read_text()
    for text in [*TEXTS, CHATS.read_text()[:3000]]:
        assert ids("nemo", text) == theirs(text).input_ids, text
    print("Mistral NeMo: the same ids")


def legacy_check(kind, legacy=False):
    name, text = f"legacy-{kind}-{legacy}", "Fog.</s>Tide."
    base_write(name, kind, hf.LlamaTokenizer.from_pretrained("pieces"))
    file, steps = tokenizers.Tokenizer.from_file(f"{name}/tokenizer.json"), tokenizers.normalizers
    file.normalizer = steps.Sequence([steps.Prepend("▁"), steps.Replace(" ", "▁")])
    file.pre_tokenizer = None
    file.save(f"{name}/tokenizer.json")
    with open(f"{name}/tokenizer_config.json") as saved:
        config = json.load(saved) | {"legacy": legacy}
    with open(f"{name}/tokenizer_config.json", "w") as saved:
        json.dump(config, saved)
    warned = "puts a space" in " ".join(gradmill("train", "job.json", "--dry-run").stderr.split())
    differs = ids(name, text) != hf.AutoTokenizer.from_pretrained(name)(text).input_ids
    assert warned == differs, (kind, warned)
    assert ids(name, text) == hf.PreTrainedTokenizerFast.from_pretrained(name)(text).input_ids
    return warned


if __name__ == "__main__":
    PROGRAM = os.path.abspath(sys.argv[1])
    os.chdir(sys.argv[2])
    hf.logging.disable_progress_bar()
    pieces_train()
    assert {legacy_check(kind) for kind in ("llama", "mistral", "phi3")} == {False, True}
    assert not legacy_check("llama", legacy=True)
    conversion_check("phi3", hf.LlamaTokenizer)
    conversion_check("gemma3_text", hf.GemmaTokenizer)
    nemo_check()
