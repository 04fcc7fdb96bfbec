"""Sweeps over fields that a job lacks, or that change how it is validated.

sweep_ranks.py GRADMILL
"""

import json

import tiny_chat as tiny
from eval_runs import lines, run, write


def sweep(values, out):
    """Runs a sweep, and returns its jobs, best first, and all of its output."""
    printed, said = run("train", "job.json", "--sweep", values, "--out", out, "--json")
    return json.loads(printed.splitlines()[-1])["jobs"], printed + said


def null_is_the_job_without_the_field():
    tiny.job(version=3, data={"validation": 0.2})
    jobs = {job["name"]: job["params"] for job in sweep("data.system=null,Hi", "absent")[0]}
    alone = json.loads(run("train", "job.json", "--out", "alone", "--json")[0].splitlines()[-1])
    assert jobs["system-null"] == alone["params"] != jobs["system-Hi"]
    assert (
        "sytem"
        in run("train", "job.json", "--sweep", "data.sytem=null,Hi", "--out", "x", code=1)[1]
    )


def seeds_are_ranked_on_the_same_samples_only():
    tiny.job(tiny.CHATS[:4], version=3, data={"validation": write("held.jsonl", HELD)})
    jobs, said = sweep("train.seed=1,2,3", "file")
    assert [job["rank"] for job in jobs] == [1, 2, 3] and "also draws" not in said
    assert jobs == sorted(jobs, key=lambda job: job["loss_validation"])
    equally_long = [chat for chat, word in zip(tiny.CHATS, tiny.WORDS) if len(word) == 4]
    tiny.job(equally_long, version=3, data={"validation": {"share": 0.3, "shuffle": True}})
    jobs, said = sweep("train.seed=1,2", "drawn")
    assert [job["rank"] for job in jobs] == [None, None] and "also draws the validation" in said


def samples_of_the_training_data_are_ranked_on_a_validation_file():
    tiny.job(version=3, data={"validation": write("held.jsonl", HELD)})
    ranks = [job["rank"] for job in sweep("data.sample=4,null", "sizes")[0]]
    assert len(ranks) == 2 and None not in ranks
    equally_long = [chat for chat, word in zip(tiny.CHATS, tiny.WORDS) if len(word) == 4]
    tiny.job(equally_long, version=3, data={"validation": 0.3, "sample": 6})
    assert [job["rank"] for job in sweep("data.sample_seed=1,2", "parts")[0]] == [None, None]


def betas_are_ranked_by_accuracy():
    data = {"validation": write("pairs.jsonl", tiny.PAIRS[4:])}
    tiny.job(tiny.PAIRS[:4], version=3, objective="dpo", data=data, train={"seq": 96})
    jobs = sweep("objective.beta=0.1,5", "betas")[0]
    logged = [lines(f"betas/{job['name']}/log.jsonl")[-1]["rewards/accuracies"] for job in jobs]
    assert [job["rewards/accuracies"] for job in jobs] == logged == sorted(logged, reverse=True)
    assert [job["rank"] for job in jobs] == [1, 1 + (logged[1] < logged[0])]
    assert sweep("objective.beta=0.1,5", "betas")[0] == jobs


def jobs_that_share_a_reading_are_planned_as_alone():
    def plan(*more):
        return json.loads(run("train", "job.json", "--dry-run", "--json", *more)[0].splitlines()[-1])

    fields = ("steps", "tokens", "flops", "peak_bytes")
    sweeps = {"train.batch": "2,4", "adapter.rank": "2,8", "train.epochs": "1,3"}
    sweeps |= {"train.optimizer.lr": "0.1,0.2", "train.schedule.warmup": "1,2"}
    sweeps |= {"train.seed": "1,2", "data.system": "Hi,Hello", "train.seq": "48,96"}
    for version in 1, 3:
        tiny.job(version=version, data={"validation": 0.2})
        whole = tiny.read("job.json")
        whole["train"] = {"epochs": 2, "batch": 2, "seq": 64}
        tiny.write("job.json", whole)
        for name, values in sweeps.items():
            jobs = plan("--sweep", f"{name}={values}")["jobs"]
            for job, value in zip(jobs, values.split(","), strict=True):
                alone = plan("--set", f"{name}={value}")
                assert [job[x] for x in fields] == [alone[x] for x in fields], (name, value)


HELD = [
    {"messages": [tiny.said("user", "?"), tiny.said("assistant", "a" * n)]} for n in range(1, 7)
]
tiny.model("base")
null_is_the_job_without_the_field()
seeds_are_ranked_on_the_same_samples_only()
samples_of_the_training_data_are_ranked_on_a_validation_file()
betas_are_ranked_by_accuracy()
jobs_that_share_a_reading_are_planned_as_alone()
