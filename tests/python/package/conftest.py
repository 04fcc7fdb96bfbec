"""Fixtures: a tiny chat model, a fake Hugging Face Hub that serves it, and a real broker."""

import contextlib
import json
import os
import pathlib
import shutil
import socket
import subprocess
import types

import gradmill
import pytest

SOURCES = pathlib.Path(__file__).parents[3]
PUBLISHED = "HuggingFaceTB/SmolLM2-135M-Instruct"
TEMPLATE = (
    "{% for m in messages %}{{ m['role'] + ':' + m['content'] + '<|im_end|>' }}{% endfor %}"
    "{% if add_generation_prompt %}{{ 'assistant:' }}{% endif %}"
)
CONFIG = {
    "model_type": "llama",
    "vocab_size": 379,
    "max_position_embeddings": 64,
    "hidden_size": 16,
    "intermediate_size": 32,
    "num_hidden_layers": 1,
    "num_attention_heads": 2,
    "initializer_range": 0.2,
}


def command(*words):
    """Runs gradmill with --json, and returns the last line of its output, parsed."""
    words = [os.environ["GM_PROGRAM"], *map(str, words), "--json"]
    output = subprocess.run(words, check=True, stdout=subprocess.PIPE, timeout=120).stdout
    return json.loads(output.splitlines()[-1])


@contextlib.contextmanager
def started(*words):
    with subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.fixture(scope="session")
def cli():
    return command


@pytest.fixture(scope="session", autouse=True)
def base(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    for name in [n for n in os.environ if n.startswith(("HF_", "HUGGINGFACE_"))]:
        del os.environ[name]
    folder = home / "hub" / PUBLISHED
    folder.mkdir(parents=True)
    with started("python3", SOURCES / "tests/cli/hub_server.py", home / "hub") as hub:
        os.environ.update(
            HF_ENDPOINT=f"http://127.0.0.1:{int(hub.stdout.readline())}",
            HF_HOME=str(home / "cache"),
            XDG_CONFIG_HOME=str(home / "config"),
            no_proxy="127.0.0.1",
            GRADMILL_THREADS="1",
            GRADMILL_PRIORITY="normal",
            OCL_ICD_VENDORS=str(home / "hub"),
            CUDA_VISIBLE_DEVICES="",
        )
        (home / "config.json").write_text(json.dumps(CONFIG))
        (home / "text.txt").write_text("the tide turns " * 20)
        job = {
            "version": 1,
            "name": "base",
            "model": {"config": "config.json"},
            "data": {"kind": "bytes", "path": "text.txt"},
            "train": {"steps": 1, "batch": 2, "seq": 8, "optimizer": {"lr": 0.001}},
        }
        (home / "job.json").write_text(json.dumps(job))
        command("train", home / "job.json", "--out", home / "first")
        for name in ("config.json", "model.safetensors"):
            shutil.copy(home / "first" / name, folder)
        shutil.copy(SOURCES / "tests/foundations/text/gpt2.json", folder / "tokenizer.json")
        tokenizer = {"eos_token": "<|im_end|>", "chat_template": TEMPLATE}
        (folder / "tokenizer_config.json").write_text(json.dumps(tokenizer))
        yield folder


@pytest.fixture(autouse=True)
def empty_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def chats():
    return [
        {"messages": [{"role": "user", "content": f"{n}?"}, {"role": "assistant", "content": "é"}]}
        for n in range(20)
    ]


@pytest.fixture
def job(base, chats):
    train = {"steps": 6, "batch": 2, "seq": 32, "eval_every": 1000}
    return {"base": base, "data": chats, "adapter": {"rank": 2}, **train}


def free_ports():
    """Returns a free port below the system's ephemeral range."""
    for port in range(10000 + os.getpid() % 10000 * 2, 32000, 2):
        with socket.socket() as control, contextlib.suppress(OSError):
            control.bind(("127.0.0.1", port))
            return port
    raise OSError("no free ports")


@pytest.fixture(scope="session")
def market(tmp_path_factory):
    """Starts an open broker that charges for work, and trusts workers with the key `house`."""
    home = tmp_path_factory.mktemp("market")
    program = os.environ["GM_PROGRAM"]
    for name in ("broker", "house"):
        subprocess.run([program, "key", "new", home / name], check=True, capture_output=True)
    address = f"tcp://127.0.0.1:{free_ports()}"
    with started(
        *(program, "broker", "--open", "--listen", address, "--dir", home / "state", "--json"),
        *("--key", home / "broker", "--house", home / "house.pub", "--price", "1"),
    ) as broker:
        assert any('"ready"' in line for line in broker.stdout)
        key = next(w for w in (home / "broker.pub").read_text().split() if len(w) == 64)
        agreed = pathlib.Path(os.environ["XDG_CONFIG_HOME"], "gradmill", "workers-any")
        agreed.mkdir(parents=True, exist_ok=True)
        (agreed / key).touch()  # as after workers="any"
        operator = ("--broker", address, "--broker-key", key, "--key", home / "broker")
        yield types.SimpleNamespace(
            line=f"broker {key} at {address}",
            house=home / "house",
            operator=home / "broker",
            credit=lambda account, amount: command("credit", account, amount, *operator),
        )


@pytest.fixture
def broker(market):
    with gradmill.Broker(market.line) as opened:
        market.credit(opened.account()["key"], 10)
        yield opened
