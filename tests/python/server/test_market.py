import os
from decimal import Decimal

import gradmill
import pytest
from conftest import CHATS, Server, refused, started, until


@pytest.fixture(scope="module")
def server(tmp_path_factory, market):
    folder = tmp_path_factory.mktemp("buyer")
    with Server(folder, "--broker", market.line, "--max-budget", "0.5") as running:
        yield running


@pytest.fixture(scope="module")
def broker(market, server):
    """A connection to the broker with the server's own key."""
    with gradmill.Broker(market.line) as opened:
        yield opened


def balance(broker):
    return Decimal(broker.account()["balance"])


def test_without_credits(server, market, broker):
    with refused(402, "credits"):
        server.create()
    market.credit(broker.account()["key"], "0.000000001")
    job = server.wait(server.create())
    assert (job.status, job.error.code) == ("failed", "insufficient_quota")
    assert not broker.jobs()


def test_what_is_refused_costs_nothing(server, market, broker):
    market.credit(broker.account()["key"], 10)
    with refused(400, "up to 0.5"):
        server.create(extra_body={"gradmill": {"budget": 1}})
    job = server.wait(server.create(extra_body={"gradmill": {"budget": "0.000000001"}}))
    assert job.error.code == "budget_exceeded"
    assert "line 21" in server.wait(server.create(server.upload(CHATS + b"{]"))).error.message
    assert not broker.jobs()


def test_jobs_survive_sigkill_and_are_billed_once(server, market, broker, trained, tmp_path):
    market.credit(broker.account()["key"], 10)
    before = balance(broker)
    extra = {"gradmill": {"steps": 40, "save_every": 5, "version": 1}}
    job, dropped, unanswered = (
        server.wait(server.create(extra_body=extra, seed=seed), "queued") for seed in (1, 2, 3)
    )
    server.jobs.cancel(dropped.id)
    server.kill()
    server.rewind(job, "validating_files")
    server.rewind(unanswered, "cancelled")
    server.start()
    until(lambda: [j["state"] for j in broker.jobs()] == ["running", "cancelled", "cancelled"])

    _, key, _, address = market.line.split()
    words = ("--broker", address, "--broker-key", key, "--key", market.house, "--dir", tmp_path)
    with started(os.environ["GM_PROGRAM"], "worker", *words):
        server.wait_for_step(job)
        server.kill()
        server.start()
        retry = {"x-stainless-retry-count": "2"}
        again = server.create(job.training_file, extra_body=extra, seed=1, extra_headers=retry)
        assert again.id == job.id
        job = server.wait(job)
    assert server.weights(job) == trained("train.steps=40", "version=1")
    assert [c.step_number for c in server.jobs.checkpoints.list(job.id)] == [40, 35, 30, 25, 20]
    steps = [event.data["step"] for event in server.jobs.list_events(job.id) if event.data]
    assert steps == list(range(40, 0, -1))
    assert len(broker.jobs()) == 3
    assert Decimal(job.gradmill["cost"]) > 0
    until(lambda: before - balance(broker) == Decimal(job.gradmill["cost"]))


def test_a_job_beyond_the_quota_stays_queued(market, cli, tmp_path):
    key = tmp_path / "key"
    cli("key", "new", key)
    words = ("--broker", market.line, "--key", key, "--max-budget", "0.01")
    with gradmill.Broker(market.line, key=key) as broker, Server(tmp_path / "s", *words) as server:
        market.credit(broker.account()["key"], "0.5")
        *first, last = (server.wait(server.create(seed=n), "queued", "running") for n in range(9))
        assert (last.status, last.gradmill) == ("queued", {})
        server.jobs.cancel(first[0].id)
        until(lambda: "broker_job" in server.jobs.retrieve(last.id).gradmill)
        for status in broker.jobs():
            broker.job(status["job"]).cancel()


def test_an_open_broker_gets_data_only_with_workers(market, cli, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    key = tmp_path / "key"
    cli("key", "new", key)
    words = ("--broker", market.line, "--key", key, "--max-budget", "0.01")
    with gradmill.Broker(market.line, key=key) as broker:
        market.credit(broker.account()["key"], "0.5")
        with Server(tmp_path / "s", *words) as server:
            error = server.wait(server.create()).error
        assert (error.code, broker.jobs()) == ("workers_needed", [])
        assert "--workers any" in error.message
        with Server(tmp_path / "s", *words, "--workers", "any") as server:
            server.wait(server.create(seed=1), "queued", "running")
        (status,) = broker.jobs()
        broker.job(status["job"]).cancel()
