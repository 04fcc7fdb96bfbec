"""Fixtures: a real broker with three days of settlements, and an operator who pays on Solana."""

import contextlib
import glob
import json
import os
import pathlib
import socket
import subprocess
import time
import types

import logs
import pytest
from cluster import MINT, PAYER, Cluster
from gradmill.solana import _rpc
from gradmill.solana.__main__ import main
from solders.keypair import Keypair

PROGRAM = os.environ["GM_PROGRAM"]
BROKER = Keypair.from_seed(bytes([4]) * 32)
os.environ.update(
    PATH=f"{os.path.dirname(PROGRAM)}:{os.environ['PATH']}",
    no_proxy="127.0.0.1",
    OCL_ICD_VENDORS="/dev/null",
    CUDA_VISIBLE_DEVICES="",
)
CONFIG = {
    "model_type": "gpt2",
    "vocab_size": 256,
    "n_positions": 16,
    "n_embd": 16,
    "n_layer": 1,
    "n_head": 2,
    "resid_pdrop": 0,
    "embd_pdrop": 0,
    "attn_pdrop": 0,
}
JOB = {
    "name": "job",
    "version": 1,
    "model": {"config": "config.json"},
    "data": {"kind": "bytes", "path": "text"},
    "train": {"steps": 8, "batch": 4, "seq": 16, "shards": 4, "optimizer": {"lr": 0.01}},
}


def secret_write(path, text):
    path.write_text(text)
    path.chmod(0o600)


class Day:
    """Runs gradmill with a faked clock, at noon of a given day in March 2026."""

    def __init__(self, home, day):
        (faketime,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        offset_s = 1772366400 + (day - 1) * 86400 - int(time.time())
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.address = f"tcp://127.0.0.1:{free.getsockname()[1]}"
        environment = {
            **os.environ,
            "LD_PRELOAD": faketime,
            "FAKETIME": f"{offset_s:+}",
            "DONT_FAKE_MONOTONIC": "1",
            "FAKETIME_FORCE_MONOTONIC_FIX": "0",
            "HOME": str(home),
            "XDG_CONFIG_HOME": str(home),
            "GRADMILL_BROKER": self.address,
            "GRADMILL_BROKER_KEY": bytes(BROKER.pubkey()).hex(),
        }
        self.how = {"cwd": home, "env": environment, "stdout": subprocess.PIPE, "text": True}

    def run(self, line):
        return subprocess.run([PROGRAM, *line.split()], check=True, timeout=120, **self.how).stdout

    @contextlib.contextmanager
    def started(self, line):
        with subprocess.Popen([PROGRAM, *line.split(), "--json"], **self.how) as process:
            try:
                assert any('"ready"' in said for said in process.stdout)
                yield
            finally:
                process.terminate()


@pytest.fixture(scope="session")
def broker(tmp_path_factory):
    home, wallet = tmp_path_factory.mktemp("broker"), Keypair().pubkey()
    secret_write(home / "broker.key", f"gradmill-secret-key-1\n{BROKER.secret().hex()}\n")
    for name, content in {"config.json": CONFIG, "job.json": JOB, "text": list(range(999))}.items():
        (home / name).write_text(json.dumps(content))
    for name in "house", "worker", "buyer":
        Day(home, 1).run(f"key new {name}.key")
    seeds = iter(range(100))
    for number in 1, 2, 3, 4:
        day = Day(home, number)
        with day.started(
            f"broker --open --key broker.key --house house.key.pub --dir state --listen {day.address} "
            "--replay-first 0 --segments never --price 1000000000 --notice 0 "
            f"--pays-on solana:{MINT.pubkey()}:6"
        ):
            day.run("credit buyer.key.pub 100000 --key broker.key")
            if number == 4:  # The broker runs on day 4 only to close the third day.
                break
            worker = "worker --threads 1 --priority normal --key {0}.key --dir {0}"
            with day.started(worker.format("house")):
                # Run jobs until the worker has free credits. The pay for its last 20 tasks stays in
                # escrow. It may lose every race for them, so it connects anew for each job.
                while (
                    float(
                        json.loads(day.run("account --json --key worker.key").splitlines()[0])[
                            "free"
                        ]
                    )
                    < 2
                ):
                    with day.started(worker.format("worker")):
                        day.run(
                            f"submit job.json --workers any --set train.seed={next(seeds)} --budget 1000 --wait --key buyer.key"
                        )
            day.run(f"payout {wallet} --chain solana --key worker.key")
            assert "never both" in day.run("settle --out settlement --key broker.key")
    return types.SimpleNamespace(home=home, wallet=wallet, log=home / "state/log/public")


class Operator:
    def __init__(self, broker, cluster, capsys):
        self.broker, self.cluster, self.capsys, self.log = (
            broker,
            cluster,
            capsys,
            pathlib.Path("log"),
        )
        self.record = pathlib.Path("settlement/solana.json")
        self.payer_write(PAYER)

    def payer_write(self, key):
        secret_write(pathlib.Path("payer.json"), key.to_json())

    def settle(self, days, decimals=6):
        """Replaces the transparency log with one that has these settlements, with amounts in
        tokens.
        """
        nano = {day: {w: round(n * 10**9) for w, n in each.items()} for day, each in days.items()}
        logs.write(self.log, logs.first_leaf(self.broker.log), MINT.pubkey(), nano, decimals)

    def words(self, line):
        verb, *rest = line.split()
        words = f"{verb} --log {self.log} --vkey {(self.log / 'vkey').read_text()} --rpc {self.cluster.url}"
        if verb != "status":
            words += " --payer payer.json"
        if verb == "init":
            words += f" --key {self.broker.home}/broker.key --mint {MINT.pubkey()} --first-day 2026-03-02"
        return words.split() + rest

    def __call__(self, line, code=0, saying=""):
        ended = main(self.words(line))
        out, err = self.capsys.readouterr()
        assert not self.cluster.bugs
        assert ended == code and saying in out + err and "SECRET" not in out + err, out + err
        return out


@pytest.fixture
def cluster():
    cluster = Cluster()
    yield cluster
    cluster.server.shutdown()
    cluster.server.server_close()
    assert not cluster.bugs


@pytest.fixture
def operator(broker, cluster, capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(_rpc, "sleep", lambda _seconds: None)
    return Operator(broker, cluster, capsys)
