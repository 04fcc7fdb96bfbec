"""Fixtures: real server processes, and OpenAI's official client, which checks every response's
types.
"""

import contextlib
import json
import os
import pathlib
import sqlite3
import subprocess
import sys
import time

import openai
import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
from package.conftest import PUBLISHED, base, cli, market, started  # noqa: F401


def lines(records):
    return "".join(json.dumps(record) + "\n" for record in records).encode()


def said(role, content):
    return {"role": role, "content": content}


def until(condition):
    deadline = time.monotonic() + 120
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.02)
    return result


CHATS = lines({"messages": [said("user", f"{n}?"), said("assistant", "é")]} for n in range(20))
PAIRS = lines(
    {
        "input": {"messages": [said("user", f"{n}?")]},
        "preferred_output": [said("assistant", "yes")],
        "non_preferred_output": [said("assistant", "no")],
    }
    for n in range(8)
)
SMALL = {"n_epochs": 1, "batch_size": 2, "context_length": 32, "lora_r": 2}


class Server:
    def __init__(self, folder, *options, token=None):
        self.folder = folder
        self.token = token
        self.words = [sys.executable, "-m", "gradmill.server", "--dir", folder, "--port", "0"]
        self.words += ["--model", PUBLISHED, "--max-upload", "1", *options]

    def start(self):
        environment = os.environ | ({"GRADMILL_SERVER_TOKEN": self.token} if self.token else {})
        self.process = subprocess.Popen(self.words, stdout=subprocess.PIPE, env=environment)
        self.url = self.process.stdout.readline().decode().strip().removeprefix("OPENAI_BASE_URL=")
        assert self.url
        self.key = self.token or self.process.stdout.readline().decode().strip().partition("=")[2]
        self.client = openai.OpenAI(
            base_url=self.url, api_key=self.key, _strict_response_validation=True
        )
        self.jobs = self.client.fine_tuning.jobs

    def kill(self):
        self.process.kill()
        self.process.communicate()
        self.client.close()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *exception):
        self.kill()

    def rewind(self, job, status):
        """Resets a job in a killed server's database to a state that is too brief to catch with a
        real kill.
        """
        with contextlib.closing(sqlite3.connect(self.folder / "server.sqlite")) as db, db:
            db.execute(
                "UPDATE objects SET private = json_set(private, '$.released', 0), "
                "public = json_set(public, '$.status', ?, '$.gradmill', json('{}')) WHERE id = ?",
                [status, job.id],
            )
        (self.folder / "jobs" / job.id / "training_file.jsonl").write_bytes(CHATS)

    def upload(self, content=CHATS, name="chats.jsonl"):
        return self.client.files.create(file=(name, content), purpose="fine-tune").id

    def create(self, file=None, steps=None, **fields):
        fields = {"model": PUBLISHED, "hyperparameters": SMALL, **fields}
        if steps is not None:
            fields["extra_body"] = {"gradmill": {"steps": steps}}
        return self.jobs.create(training_file=file or self.upload(), **fields)

    def wait(self, job, *statuses):
        statuses = (*statuses, "succeeded", "failed", "cancelled")
        return until(lambda: (now := self.jobs.retrieve(job.id)).status in statuses and now)

    def wait_for_step(self, job):
        until(lambda: any("train_loss" in event.data for event in self.jobs.list_events(job.id)))

    def weights(self, result):
        assert result.result_files, result
        return self.client.files.content(result.result_files[0]).read()


@pytest.fixture(scope="session")
def server(tmp_path_factory, base):  # noqa: F811
    with Server(tmp_path_factory.mktemp("server"), "--model", f"tiny={base}") as running:
        yield running


@pytest.fixture
def trained(cli, base, tmp_path):  # noqa: F811
    """Returns a function that gives the weights from `gradmill train`, by default on CHATS with the
    settings SMALL.
    """

    def train(*settings, data=CHATS):
        job = {
            "name": "alone",
            "model": {"base": str(base)},
            "adapter": {"rank": 2},
            "data": {"path": "data.jsonl", "validation": 0},
            "train": {"epochs": 1, "batch": 2, "seq": 32},
        }
        (tmp_path / "data.jsonl").write_bytes(data)
        (tmp_path / "job.json").write_text(json.dumps(job))
        words = [word for setting in settings for word in ("--set", setting)]
        cli("train", tmp_path / "job.json", "--out", tmp_path / "alone", *words)
        return (tmp_path / "alone/adapter_model.safetensors").read_bytes()

    return train


@contextlib.contextmanager
def refused(status, text=""):
    with pytest.raises(openai.APIStatusError) as caught:
        yield
    assert caught.value.status_code == status
    assert text in caught.value.body["message"]
    assert caught.value.body.keys() == {"message", "type", "param", "code"}


def pytest_configure(config):
    # OpenAI's client marks the fine-tuning calls as deprecated, since OpenAI has closed that
    # service.
    config.addinivalue_line("filterwarnings", "ignore:deprecated:DeprecationWarning")
