"""Checks the JSON and the metrics of test_page_data.sh's broker: page_data.py URL TOKEN JOB WORKER."""

import json
import sys
import urllib.error
import urllib.request
from typing import Any

URL, TOKEN, JOB, WORKER = sys.argv[1:]
RELEASED = {
    "": "unix_ms paused price currency ledger jobs_known jobs workers alarms log",
    "jobs": "id name state profile text step steps loss loss_validation tokens_per_s seconds_left "
            "reissued rejected rewinds doubtful_steps budget spent losses validation",
    "workers": "key house names devices memory_bytes flops_per_s price_min proven_flops_per_s "
               "verified_flops tasks_done tasks_dropped accepted_flops earned banned",
}


def get(path: str) -> Any:
    """Returns the JSON or text at this path, or the HTTP status code of an error."""
    request = urllib.request.Request(URL + path, headers={"Authorization": f"Bearer {TOKEN}"})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as answer:
            text = answer.read().decode()
            return json.loads(text) if "json" in answer.headers["Content-Type"] else text
    except urllib.error.HTTPError as error:
        return error.code


overview = get("v1/overview")
for part, fields in RELEASED.items():
    assert set(fields.split()) <= set(overview[part][-1] if part else overview), part
assert [step for step, _ in overview["jobs"][-1]["losses"]] == [3, 2, 1, 0]

jobs = get("v1/jobs?sort=name&limit=1&offset=1")
assert (jobs["total"], jobs["states"]) == (2, {"done": 1, "running": 1}), jobs
assert [job["name"] for job in jobs["rows"]] == ["waiting"] and "losses" not in jobs["rows"][0]
[done] = get(f"v1/jobs?filter={JOB[:6]}")["rows"]
assert done["id"] == JOB and done["progress"] == 1 and float(done["cost"]) > 0, done
curves = get(f"v1/curves/{JOB}?from=1&to=3")
assert [step for step, _ in curves["losses"]] == [1, 2, 3] and curves["losses"][-1][1] == done["loss"]
assert "losses" not in get(f"v1/jobs/{JOB}")
[buyer] = get("v1/buyers")["rows"]
assert (buyer["key"], buyer["jobs"], buyer["jobs_running"]) == (done["owner"], 2, 0), buyer
[worker] = get(f"v1/workers?filter={WORKER}")["rows"]
assert worker["hardware"] and float(worker["earned"]) > 0, worker
for path in ("jobs?sort=colour", "jobs?limit=0", "jobs?offset=-1", f"curves/{JOB}?to=x"):
    assert get(f"v1/{path}") == 400, path
for path in ("jobs/00", f"curves/{'0' * 32}", "nothing"):
    assert get(f"v1/{path}") == 404, path

# The buyer and the operator have just sent requests, but must not be counted as workers.
samples = (line.rsplit(" ", 1) for line in get("metrics").splitlines() if line[0] != "#")
metrics = {name: float(value) for name, value in samples}
for name, wanted in {
    "gradmill_workers": 1, "gradmill_house_workers": 1, "gradmill_devices": 2, "gradmill_jobs_running": 1,
    "gradmill_jobs_unfunded": 1,
    'gradmill_results_total{finding="accepted"}': worker["tasks_done"],
    "gradmill_work_flops_total": worker["accepted_flops"], "gradmill_price_credits": 1,
}.items():
    assert metrics[name] == wanted > 0, (name, metrics[name], wanted)
assert get("v1/summary")["workers_online"] == 2
