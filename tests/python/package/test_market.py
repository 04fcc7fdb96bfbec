import concurrent.futures
import contextlib
import os
import signal
import threading

import gradmill
import pytest


@pytest.fixture
def broker(market):
    with gradmill.Broker(market.line) as opened:
        market.credit(opened.account()["key"], 10)
        yield opened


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
    assert whole.fetch("bot").result["model"] == str(run.out / "model.safetensors")
    assert [path.suffix for path in run.out.glob("adapter_*")] == [".old", ".old"]
    assert bought.id in [status["job"] for status in broker.jobs()]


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
