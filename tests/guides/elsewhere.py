"""Checks that Ollama, llama.cpp and transformers prompt a trained model as it was prompted in
training, and that Ollama gives the same greedy answers as Gradmill. Ollama gets every Modelfile
unchanged.

elsewhere.py FREE_PORT, in the folder of run-a-result-elsewhere.sh
"""

import contextlib
import importlib.util
import json
import os
import re
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

import tiny_chat as tiny
from prompting import SYSTEM, VARIABLES, text_of
from tiny_chat import said
from transformers import AutoConfig, AutoModelForCausalLM, AutoTokenizer, set_seed
from transformers.utils.chat_template_utils import render_jinja_template

OLLAMA, LLAMA = os.environ["OLLAMA_HOST"], f"127.0.0.1:{sys.argv[1]}"
TEMPLATES = Path(importlib.util.find_spec("trl").origin).parent / "chat_templates"
FAMILIES = "smollm2 llama3 llama3_1 qwen2_5 qwen3 gemma3 phi3 phi4 mistral"
# Like that of Mistral 7B v0.3, this chat template puts the system prompt before the last question.
LATE = (
    "{% for m in messages %}{% if m.role == 'user' %}[INST] "
    "{% if loop.last and messages[0].role == 'system' %}{{ messages[0].content }}: {% endif %}"
    "{{ m.content }}[/INST]{% elif m.role == 'assistant' %}{{ m.content }}</s>{% endif %}"
    "{% endfor %}"
)
QUESTIONS = [
    "What colour is the sea?",
    "Who are you?",
    "When is high tide?",
    "Is there fog tonight?",
    "What is 12 times 12?",
    "How do I light the lamp?",
    "Name three birds.",
    "What did you eat today?",
]
TURNS = [said(role, f"Turn {i}.") for i, role in enumerate(["user", "assistant"] * 3)][:-1]
CHATS = [TURNS[:1], TURNS[:3], TURNS, [said("system", "Shout."), *TURNS[:3]]]


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def post(address, path, **body):
    with urllib.request.urlopen(f"http://{address}{path}", json.dumps(body).encode()) as reply:
        return json.load(reply)


def ollama_chat(model, messages, **more):
    options = {"temperature": 0, "num_predict": 24, "num_thread": 1}
    asked = {"model": model, "messages": messages, "stream": False, "options": options}
    return post(OLLAMA, "/api/chat", **asked, **more)


def ollama_prompt(model, messages):
    return ollama_chat(model, messages, _debug_render_only=True)["_debug_info"]["rendered_template"]


def ours(model, chats, tokens):
    tiny.write("prompts.jsonl", "".join(json.dumps({"prompt": chat}) + "\n" for chat in chats))
    words = ("--prompts", "prompts.jsonl", "--temperature", "0", "--tokens", str(tokens))
    return run("gradmill", "generate", model, *words).splitlines()


def answers_compare(name, folder, chats):
    """Compares Ollama's answers and its counts of prompt and answer tokens with Gradmill's. Returns
    Gradmill's output lines.
    """
    lines = list(map(json.loads, ours(folder, chats, 24)))
    assert len(lines) == len(chats)
    for chat, line in zip(chats, lines):
        plain = isinstance(chat, str)
        reply = ollama_chat(name, [said("user", chat)] if plain else chat)
        answer = line["completion"] if plain else line["completion"][0]["content"]
        found = reply["message"]["content"].strip(), reply["prompt_eval_count"], reply["eval_count"]
        wanted = answer.strip(), len(line["prompt_tokens"]), len(line["tokens"])
        assert found == wanted, (chat, found, wanted)
    print(f"{name}: Ollama gives all {len(chats)} greedy answers", flush=True)
    return lines


def test_the_tuned_model_in_ollama():
    chats = [[said("user", question)] for question in QUESTIONS] + CHATS[1:]
    tokenizer = AutoTokenizer.from_pretrained("keeper-merged")
    for chat, line in zip(chats, answers_compare("keeper", "keeper-merged", chats)):
        prompt = tokenizer.apply_chat_template(chat, tokenize=False, add_generation_prompt=True)
        assert ("You keep a lighthouse." in prompt) == (chat[0]["role"] == "user")
        assert tokenizer(prompt)["input_ids"] == line["prompt_tokens"]
        assert ollama_prompt("keeper", chat) == prompt


def tokenizer_write(folder, **settings):
    """Writes a tokenizer with one unused BPE merge, since llama.cpp refuses one without any."""
    tiny.tokenizer(folder, **settings)
    file = tiny.read(f"{folder}/tokenizer.json")
    file["model"]["vocab"]["ÿÿ"] = 256 + len(tiny.MARKS)
    file["model"]["merges"] = ["ÿ ÿ"]
    tiny.write(f"{folder}/tokenizer.json", file)


def result_import(folder):
    run("gradmill", "merge", folder, "--gguf")
    run("ollama", "create", folder, "-f", f"{folder}/Modelfile")


def test_a_tiny_qwen3_in_ollama():
    """The model learns to repeat a word of each question, so answers depend on attention."""
    sizes = {"hidden_size": 64, "intermediate_size": 128, "num_hidden_layers": 2, "head_dim": 32}
    sizes |= {"num_attention_heads": 4, "num_key_value_heads": 2, "vocab_size": tiny.ROWS}
    config = AutoConfig.for_model("qwen3", **sizes, max_position_embeddings=16384, eos_token_id=258)
    set_seed(0)
    AutoModelForCausalLM.from_config(config).save_pretrained("qwen3-base")
    tokenizer_write("qwen3-base", chat_template=(TEMPLATES / "qwen3.jinja").read_text("utf-8"))
    answers = [f"Aye, {word}." for word in tiny.WORDS]
    plain = [{"prompt": f"{w}?", "completion": answer} for w, answer in zip(tiny.WORDS, answers)]
    data = {"system": "Be brief.", "chat_template_kwargs": {"enable_thinking": False}}
    train = {"steps": 300, "batch": 10, "seq": 128, "optimizer": {"lr": 0.003}}
    job = {"version": 3, "model": {"base": "qwen3-base"}, "adapter": None, "train": train}
    for name, rows, more in (("chats", tiny.CHATS, data), ("plain", plain, {})):
        tiny.job(rows, data=more, **job)
        run("gradmill", "train", "job.json", "--out", name)
        result_import(name)
        prompts = [row.get("prompt") or row["messages"][:1] for row in rows]
        lines = answers_compare(name, name, prompts)
        assert sum(answer in str(line["completion"]) for answer, line in zip(answers, lines)) > 5

    long = [said("user", "fog " * 1100)]
    job["train"] = {"steps": 1, "seq": 4600}
    tiny.job([{"messages": [*long, said("assistant", "Aye.")]}], data=data, **job)
    run("gradmill", "train", "job.json", "--out", "long")
    result_import("long")
    count = len(json.loads(ours("long", [long], 1)[0])["prompt_tokens"])
    assert ollama_chat("long", long)["prompt_eval_count"] == count > 4096


@contextlib.contextmanager
def llama_server(weights):
    words = ["llama-server", "-m", weights, "--jinja"]
    words += ["--host", "127.0.0.1", "--port", sys.argv[1], "-t", "1", "-c", "256", "--no-warmup"]
    with open("llama.log", "wb") as log:
        server = subprocess.Popen([*words, "--reasoning", "off"], stdout=log, stderr=log)
    try:
        while True:
            assert server.poll() is None, Path("llama.log").read_text(errors="replace")[-2000:]
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{LLAMA}/health"):
                break
            time.sleep(0.1)
        yield
    finally:
        server.kill()
        server.wait()


def llama_prompt(chat):
    prompt = post(LLAMA, "/apply-template", messages=chat)["prompt"]
    return re.sub("(?<=Today Date: ).*", "26 Jul 2024", prompt)


def rendered(template, chat, **variables):
    # These are SmolLM2's special tokens.
    marks = {"bos_token": "<|im_start|>", "eos_token": "<|im_end|>"}
    asked = {"chat_template": template, "add_generation_prompt": True}
    return render_jinja_template([chat], **asked, **marks, **variables)[0][0]


def test_the_prompts_of_other_families():
    """Only the chat templates are compared, so each is attached to the same tiny Llama."""
    variables = VARIABLES | {"enable_thinking": False}
    tiny.model("base", max_position_embeddings=2048)
    originals = {
        name: (TEMPLATES / f"{name}.jinja").read_text("utf-8") for name in FAMILIES.split()
    }
    for family, original in (originals | {"late": LATE}).items():
        tokenizer_write("base", chat_template=original, bos_token="<|im_start|>")
        data = {"system": SYSTEM, "chat_template_kwargs": variables}
        tiny.job([{"text": "fog"}], version=3, adapter=None, data=data)
        run("gradmill", "train", "job.json", "--out", "llama", "--overwrite")
        path = Path("llama", "chat_template.jinja")
        result_import("llama")
        with llama_server("llama/model.gguf"):
            for chat, line in zip(CHATS, ours("llama", CHATS, 1)):
                whole = chat if chat[0]["role"] == "system" else [said("system", SYSTEM), *chat]
                wanted = rendered(original, whole, **variables)
                found = {
                    "gradmill": text_of(line),
                    "transformers": rendered(path.read_text(encoding="utf-8"), chat),
                    "ollama": ollama_prompt("llama", chat),
                    "llama.cpp": llama_prompt(chat),
                }
                for program, prompt in found.items():
                    assert prompt == wanted, (family, program, prompt, wanted)
        print(family, flush=True)


def test_the_defaults_give_the_samples_of_training():
    """Checks samples and loss masks for every TRL template that can train on a system prompt."""

    def samples(template, **data):
        tiny.job([{"messages": TURNS[:4]}], version=3, chat_template=str(template), data=data)
        words = ["gradmill", "train", "job.json", "--set", "train.seq=2048", "--json"]
        done = subprocess.run([*words, "--dry-run"], capture_output=True, check=False)
        return json.loads(done.stdout)["data"]["samples"] if done.returncode == 0 else None

    data = {"system": "Be brief.", "chat_template_kwargs": {"enable_thinking": False}}
    count = translated = 0
    for template in sorted(TEMPLATES.glob("*.jinja")):
        if (wanted := samples(template, **data)) is None:
            continue
        tiny.job([{"text": "fog"}], version=3, chat_template=str(template), adapter=None, data=data)
        run("gradmill", "train", "job.json", "--out", "out", "--overwrite")
        assert samples("out/chat_template.jinja") == wanted, template.name
        count += 1
        translated += Path("out/Modelfile").exists()
    print(f"of {count} templates, {translated} have a Modelfile")
    assert count > 100


if __name__ == "__main__":
    test_the_tuned_model_in_ollama()
    test_a_tiny_qwen3_in_ollama()
    test_the_prompts_of_other_families()
    test_the_defaults_give_the_samples_of_training()
