import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import threading

import gradmill
import pytest


@contextlib.contextmanager
def working(market):
    stop = threading.Event()
    worker = gradmill.Worker(market.line, key=market.house, dir="worker", threads=1)
    with worker, concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(worker.run, cancel=stop)
        try:
            yield worker
        finally:
            stop.set()
        assert running.result()["accepted"] > 0
        assert worker.status()["state"] == "ended"


def test_a_broker_gives_the_local_hash(market, broker, job):
    run = gradmill.train(**job, out="bot")
    assert 0 < float(broker.quote(**job)["cost"]) < 5
    bought = broker.submit(**job, budget=5, id="request-1")
    assert broker.submit(**job, budget=5, id="request-1").id == bought.id
    whole = broker.submit(**{**job, "adapter": None, "steps": 1}, budget=1)
    seen = []
    with working(market) as worker:
        worker.pause()
        worker.resume()
        assert bought.wait(callback=seen.append)["state"] == "done"
        whole.wait()
    assert [m["step"] for m in seen if "loss" in m] == [1, 2, 3, 4, 5, 6]
    assert bought.fetch("fetched").params == run.params
    checks = bought.verify(job=run.job_file)
    assert checks["single_steps"] == 0 and "trusted workers ran all" in checks["text"]
    with pytest.raises(gradmill.Error, match="another recipe"):
        bought.verify(job=run.job_file, set="train.seed=9")
    with pytest.raises(gradmill.Error, match="overwrite=True"):
        whole.fetch("bot")
    assert whole.fetch("bot", overwrite=True).result["model"] == str(run.out / "model.safetensors")
    assert not list(run.out.glob("adapter_*"))
    assert bought.id in [status["job"] for status in broker.jobs()]


def test_an_open_broker_gets_data_only_with_workers(broker, job, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    before = len(broker.jobs())
    fed = {"base": job["base"], "data": [{"prompt": "tide"}], "objective": {"name": "generate", "tokens": 5}}
    for call in (
        lambda: broker.submit(**job),
        lambda: broker.submit(**fed, out="answers"),
        lambda: broker.train(**job, out="bought"),
        lambda: broker.sweep(**job, sweep={"lr": [1e-4]}, out="runs", budget=1),
    ):
        with pytest.raises(gradmill.Error, match='is open.*workers="any"'):
            call()
    assert broker.quote(**job)["needs_workers"] and len(broker.jobs()) == before
    broker.submit(**job, workers="any").cancel()
    broker.submit(**job).cancel()


def test_train_attaches_to_the_job_of_its_folder(market, broker, job):
    before = len(broker.jobs())
    broker.submit(**job, budget=5, out="bought")
    with pytest.raises(gradmill.Error, match="another run"):
        broker.train(**{**job, "steps": 2}, budget=5, out="bought")
    seen = []
    with working(market):
        run = broker.train(**job, budget=5, out="bought", callback=seen.append)
    assert run.params == gradmill.train(**job, out="bot").params
    assert len(broker.jobs()) == before + 1 and seen[-1]["step"] == 6


def test_a_fed_job_gives_the_local_hash_after_its_reward_has_failed(
    market, broker, base, caplog
):
    rows = [{"prompt": f"{n}?"} for n in range(6)]
    objective = {"name": "grpo", "answers": 4, "tokens": 6}
    job = {"base": base, "data": rows, "adapter": {"rank": 2}, "objective": objective}
    job |= {"steps": 4, "batch": 8, "lr": 0.01}
    asked, seen = [], []

    def reward(completion_ids, trainer_state):
        asked.append(trainer_state.global_step)
        return [ids[0] / (asked != [0, 1, 2]) for ids in completion_ids]

    run = gradmill.train(
        **job,
        reward=lambda completion_ids: [ids[0] for ids in completion_ids],
        out="local",
    )
    assert broker.quote(**job, reward=reward)["upper_bound"]
    with working(market):
        with pytest.raises(gradmill.InputError, match="step 3"):
            broker.submit(
                **job, reward=reward, budget=1, out="fed", callback=seen.append
            )
        bought = broker.submit(
            **job, reward=reward, budget=1, out="fed", callback=seen.append
        )
        answers = broker.submit(
            base=base,
            data=rows,
            objective={"name": "generate", "tokens": 5},
            budget=1,
            out="answers",
        )
    assert asked.count(1) == 1
    assert [m["reward"] for m in seen] == [m["reward"] for m in run.history]
    assert bought.fetch("fetched").params == run.params
    assert "better before" not in caplog.text
    lines = pathlib.Path("answers/answers.jsonl").read_text().splitlines()
    assert [json.loads(line) for line in lines] == gradmill.generate(
        base, rows, tokens=5
    )
    with pytest.raises(gradmill.Error, match="trains nothing"):
        answers.fetch("nothing")


def test_a_second_feeder_stops_and_keeps_no_false_record(market, broker, base, caplog):
    objective = {"name": "grpo", "answers": 4, "tokens": 3}
    job = {
        "base": base,
        "data": [{"prompt": "a"}],
        "adapter": {"rank": 2},
        "objective": objective,
    }
    job |= {"steps": 3, "batch": 4, "lr": 0.01, "budget": 1}
    bought = []

    def slow(completion_ids, trainer_state):
        if trainer_state.global_step == 1:
            shutil.copytree("first", "copy")
            shutil.copytree("first.private", "copy.private")
            with pytest.raises(gradmill.Error, match="still running"):
                broker.submit(**job, reward=slow, out="copy", id="other")
            bought.append(broker.submit(**job, reward=lambda: [1, 2, 3, 4], out="copy"))
        return [ids[0] for ids in completion_ids]

    with working(market):
        with pytest.raises(gradmill.Error, match="another process has fed step 2"):
            broker.submit(**job, reward=slow, out="first")
        assert len(pathlib.Path("first.private/rollouts.jsonl").read_text().splitlines()) == 4
        assert "lacks answers" not in caplog.text
        broker.submit(**job, reward=slow, out="first")
        assert "lacks answers" in caplog.text
    del job["budget"]
    job["objective"] = {**objective, "record": os.path.abspath("copy.private/rollouts.jsonl")}
    assert (
        gradmill.train(**job, out="again").params == bought[0].fetch("fetched").params
    )


def test_a_wait_that_ends_leaves_the_job_running(broker, job, caplog):
    bought = broker.submit(**job)
    assert bought.submission["waiting"] in caplog.messages
    timer = threading.Timer(0.05, os.kill, (os.getpid(), signal.SIGINT))
    signal.signal(signal.SIGINT, signal.default_int_handler)
    with pytest.raises(KeyboardInterrupt):
        bought.wait(on_event=lambda _: timer.ident or timer.start())
    cancel = threading.Event()
    threading.Timer(0.05, cancel.set).start()
    with pytest.raises(gradmill.CancelledError):
        bought.wait(cancel=cancel)
    assert broker.job(bought.id[:12]).status()["state"] == "running"
    assert bought.cancel()["state"] == "cancelled"


def test_no_credits(broker, job):
    with pytest.raises(gradmill.RefusedError) as caught:
        broker.submit(**job, budget=1e6)
    assert caught.value.result["needs_credits"]
    waiting = broker.submit(**job)
    with pytest.raises(gradmill.RefusedError) as caught:
        waiting.budget(1e6)
    assert caught.value.result["needs_credits"]
    waiting.cancel()


def test_a_buyer_steers_its_jobs(market, broker, job):
    first, second = (broker.submit(**job, budget=1, id=name) for name in ("first", "second"))
    by_job, by_id = first.explain(), broker.explain(first.id[:12])
    assert re.sub(r"\d+ s\b", "", by_job) == re.sub(r"\d+ s\b", "", by_id) != ""
    assert first.budget(0.5, id="more")["budget"] == "1.5"
    # Repeating the request with the same id adds nothing.
    assert first.budget(0.5, id="more")["budget"] == "1.5"
    assert first.budget(redo="30%")["budget"] == "1.5"
    with pytest.raises(gradmill.RefusedError):
        first.budget(1e6)
    second.priority(7)
    with pytest.raises(gradmill.InputError, match="1000"):
        second.priority(1001)
    assert first.recheck(wait=True)["doubtful_steps"] == 0
    with pytest.raises(gradmill.InputError, match="keep=True takes neither"):
        first.recheck(keep=True, wait=True)
    assert [(share["key"], share["jobs"]) for share in broker.shares()] == [
        (broker.account()["key"], 2)
    ]
    assert broker.cancel_all("no such name") == 0
    assert broker.cancel_all() == 2
    assert {first.status()["state"], second.status()["state"]} == {"cancelled"}


def test_a_buyer_joins_reads_the_terms_and_finds_a_deposit(market, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    joined = gradmill.join(market.line, cancel=threading.Event())
    market.credit(joined["public"], 2.5)
    with gradmill.Broker() as remembered:
        terms = remembered.terms()
        (entry,) = remembered.ledger(keep=tmp_path / "entries")
        statement = remembered.statement("2000-01")
    assert (statement["opening"], statement["sums"], statement["to"]) == ("0", {"credit": "2.5"}, None)
    assert (terms["price"], terms["next"]) == ("1", None)
    assert terms["rules"]["escrow_days"] > 0
    assert (entry["kind"], entry["credits"]) == ("credit", "2.5")
    assert gradmill.verify(tmp_path / "entries" / f"{entry['number']}.cose")["valid"]


def test_a_stray_variable_sets_no_option(broker, monkeypatch, tmp_path):
    monkeypatch.setenv("GRADMILL_KEEP", str(tmp_path / "kept"))
    assert broker.ledger()
    assert not (tmp_path / "kept").exists()


def test_offers_are_for_buyers_and_workers_for_the_operator(market, broker):
    stop = threading.Event()
    worker = gradmill.Worker(market.line, dir="provider", threads=1)
    with worker, concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(worker.run, cancel=stop)
        try:
            while not (offers := broker.offers()):
                assert not running.done()
                stop.wait(0.05)
            with gradmill.Broker(market.line, key=market.operator) as operator:
                assert offers[0]["worker"] in [known["worker"] for known in operator.workers()]
        finally:
            stop.set()
    assert offers[0]["memory_bytes"] > 0
    assert broker.workers() == []
