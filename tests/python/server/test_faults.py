"""Faults that are slow or hard to cause, with the library replaced by mocks."""

import sqlite3
import threading
from decimal import Decimal
from types import SimpleNamespace
from unittest import mock

import gradmill
import pytest
from conftest import until
from gradmill.server import _chat, _jobs, _trainers
from gradmill.server._errors import ApiError
from gradmill.server._journal import Journal
from gradmill.server._requests import JobRequest
from gradmill.server._store import EVENT, FILE, JOB, Store

DONE = {"job": "j", "state": "done", "cost": "2", "doubtful_steps": 0, "rechecking": False}
DONE |= {"usable": True}
DOUBTFUL = DONE | {"doubtful_steps": 2, "usable": False}
OPTIONS = SimpleNamespace(
    models={"tiny": "tiny"},
    broker="",
    key=None,
    max_budget=Decimal(1),
    workers=None,
    device={},
    job_version=3,
)


class Rig:
    def __init__(self, folder, trainer):
        self.store = Store(folder)
        self.jobs = _jobs.Jobs(self.store, OPTIONS, trainer)
        (folder / "files/f.jsonl").write_text("{}")
        self.store.add_file("f", folder / "files/f.jsonl", "f")

    def create(self, model="tiny"):
        return self.jobs.create(JobRequest(model=model, training_file="f"), None, False)["id"]

    def end(self, id):
        until(lambda: self.store.get(JOB, id).private["released"] and id not in self.jobs._active)
        return self.store.get(JOB, id).public

    def warnings(self, id):
        events = (row.public for row in self.store.rows(EVENT, "job = ?", id))
        return " ".join(event["message"] for event in events if event["level"] == "warn")


def weights(out, params="a", doubtful_steps=0):
    out.mkdir(exist_ok=True)
    (out / "adapter_model.safetensors").write_text(params)
    return SimpleNamespace(step=3, params=params, result={"doubtful_steps": doubtful_steps})


@pytest.fixture(autouse=True)
def library(monkeypatch):
    plan = {"batch": 2, "seq": 8, "steps": 3, "tokens": 48}
    monkeypatch.setattr(gradmill, "dry_run", mock.Mock(return_value=plan))
    monkeypatch.setattr(_jobs, "_REVIEW_EVERY_S", 0)


@pytest.fixture
def bought():
    job = mock.Mock(id="j")
    job.wait.return_value = job.status.return_value = job.cancel.return_value = DONE
    job.fetch.side_effect = lambda out, **_: weights(out)
    return job


@pytest.fixture
def rig(tmp_path, monkeypatch, bought):
    broker = mock.Mock(info={"broker_key": "b", "public": "p"})
    broker.account.return_value = broker.quote.return_value = {"price": "0", "needs_workers": False}
    broker.submit.return_value = broker.job.return_value = bought
    monkeypatch.setattr(gradmill, "Broker", mock.Mock(return_value=broker))
    return Rig(tmp_path / "server", _trainers.Market(OPTIONS))


def test_a_cancel_reaches_the_broker_after_the_disk_was_full(rig, bought):
    bought.wait.side_effect = sqlite3.OperationalError("database or disk is full")
    id = rig.create()
    until(lambda: bought.wait.called)
    rig.jobs.cancel(id)
    assert rig.end(id)["status"] == "cancelled" and bought.cancel.called


def test_a_fetch_waits_for_space(rig, bought):
    def full(out, **_):
        bought.fetch.side_effect = lambda out, **_: weights(out)
        raise gradmill.Error("No space left", "NO_SPACE")

    bought.fetch.side_effect = full
    id = rig.create()
    assert rig.end(id)["status"] == "succeeded" and "No space left" in rig.warnings(id)


def test_doubt_is_passed_on_and_ends_with_a_recheck(rig, bought):
    first = rig.end(rig.create())
    early = rig.end(rig.create(first["fine_tuned_model"]))["id"]
    bought.status.return_value = DONE | {"doubtful_steps": 2, "cost": "1"}
    marked = until(
        lambda: (g := rig.jobs.retrieve(first["id"])["gradmill"])["doubtful_steps"] and g
    )
    assert marked["cost"] == "1" and "doubtful" in rig.warnings(first["id"])
    late = rig.end(rig.create(first["fine_tuned_model"]))["id"]

    bought.status.return_value = DONE
    bought.fetch.side_effect = lambda out, **_: weights(out, "new")
    until(lambda: rig.jobs.retrieve(first["id"]) and "replaced" in rig.warnings(first["id"]))
    now = rig.store.get(JOB, first["id"]).public
    assert (now["gradmill"]["params"], now["gradmill"]["doubtful_steps"]) == ("new", 0)
    assert rig.store.get(FILE, now["result_files"][0]).public["bytes"] == 3
    for id in (early, late):
        assert rig.store.get(JOB, id).public["gradmill"]["doubtful_steps"] == 2
        with pytest.raises(ApiError, match="proved wrong"):
            Journal(rig.store, id).usable_check()


def is_served(rig, job):
    try:
        return rig.jobs.usable_path(rig.jobs.model(job["fine_tuned_model"])).is_dir()
    except ApiError as refusal:
        assert refusal.fields["code"] == "doubtful_weights"
        return False


def test_a_job_with_doubtful_weights_fails(rig, bought):
    bought.wait.side_effect = gradmill.Error("the weights are doubtful", "UNTRUSTED", DOUBTFUL)
    job = rig.end(rig.create())
    assert (job["status"], job["error"]["code"]) == ("failed", "doubtful_weights")
    assert job["fine_tuned_model"] is None and not job["result_files"]


def test_a_later_doubt_withholds_a_model_and_its_heirs_until_it_is_kept(rig, bought):
    first = rig.end(rig.create())
    heir = rig.end(rig.create(first["fine_tuned_model"]))
    rig.store.update(heir["id"], {}, forgotten=True)  # The mock has one status for all jobs.
    assert is_served(rig, first) and is_served(rig, heir)
    bought.status.return_value = DOUBTFUL
    until(lambda: not is_served(rig, first))
    with pytest.raises(ApiError, match="in doubt"):
        rig.create(first["fine_tuned_model"])
    with pytest.raises(ApiError, match=first["id"]):
        Journal(rig.store, heir["id"]).usable_check()
    bought.status.return_value = DOUBTFUL | {"usable": True}
    until(lambda: is_served(rig, first) and is_served(rig, heir))


def test_retrieve_does_not_wait_for_an_absent_broker(rig, bought):
    id, back = rig.end(rig.create())["id"], threading.Event()
    bought.status.side_effect = lambda: back.wait() and DONE
    assert [rig.jobs.retrieve(id)["status"] for _ in range(3)] == ["succeeded"] * 3
    assert bought.status.call_count == 1
    back.set()


def test_a_job_that_waits_for_its_owner_fails(rig, bought):
    status = {"state": "running", "step": 1, "needs_credits": False, "needs_owner": True}
    bought.wait.side_effect = lambda on_event, **_: on_event({"event": "status", **status})
    assert rig.end(rig.create())["error"]["code"] == "redo_limit_exceeded"
    assert bought.cancel.called


def test_a_removed_key_leaves_no_data(rig, bought):
    bought.wait.side_effect = bought.cancel.side_effect = gradmill.RefusedError("no", "REFUSED")
    id = rig.end(rig.create())["id"]
    assert [path.name for path in Journal(rig.store, id).folder.iterdir()] == ["job.json"]


def test_training_goes_before_chat(tmp_path, monkeypatch):
    chat, answers = _chat.Chat({}), []

    def train(job_file, out, **_):
        try:
            chat._model("tiny", threading.Event())
        except gradmill.Error as failure:
            answers.append(_chat._api_error(failure).status_code)
            return weights(out)
        raise gradmill.Error("out of memory", "NO_MEMORY")

    monkeypatch.setattr(gradmill, "train", train)
    monkeypatch.setattr(gradmill, "Model", mock.Mock())
    rig = Rig(tmp_path / "server", _trainers.Local(OPTIONS, chat))
    assert (rig.end(rig.create())["status"], answers) == ("succeeded", [503])
    gradmill.Model.return_value.close.assert_called_once()
