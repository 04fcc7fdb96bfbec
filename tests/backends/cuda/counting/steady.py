"""Checks that a job reaches a steady state after its first steps.

From then on it must plan nothing, allocate nothing, load no weight, and replay all CUDA graphs that
it has room for.

    steady.py CUDA-HOST-STEPS worst|others [NUMBER...]
"""
import itertools
import sys

from jobs import Job, job_run

CASES = {
    "worst": [
        Job("train", 12, 8, 1024),
        Job("grpo", 12, 48, 1024),
        Job("train", 16, 8, 2048, "int8"),
        Job("segments", 16, 1, 2048, "int8"),
        Job("train", 12, 2, 1024, cards=2),
        Job("train", 4, 1, 2048),
    ],
    "others": [
        Job("train", 4, 8, 2048),
        Job("train", 6, 1, 2048),
        Job("segments", 4, 1, 2048),
        Job("segments", 6, 1, 2048),
        Job("train", 8, 1, 2048),
        Job("train", 8, 8, 2048, "f32"),
        Job("train", 12, 48, 1024),
        Job("train", 16, 8, 2048, model="qwen3.5"),
        Job("train", 24, 8, 2048, "int8", "qwen3-moe"),
        Job("segments", 8, 1, 2048),
        Job("segments", 12, 8, 2048),
        Job("segments", 16, 48, 1024, "f32"),
        Job("segments", 24, 1, 8192),
        Job("segments", 12, 1, 2048, model="qwen3.5"),
        Job("segments", 24, 1, 2048, model="qwen3-moe"),
        Job("grpo", 16, 8, 1024, "f32"),
        Job("grpo", 24, 48, 1024, model="qwen3.5"),
        Job("grpo", 24, 8, 1024, model="qwen3-moe"),
        Job("grpo", 12, 8, 1024, model="lfm2"),
        Job("train", 24, 1, 20480, model="ministral3"),
        Job("train", 24, 16, 2048, cards=8, times=(300, 0, 0, 0)),
        Job("segments", 12, 8, 2048, cards=4, times=(300, 0, 0, 0)),
        Job("segments", 8, 2, 2048, cards=2),
        Job("grpo", 24, 8, 1024, cards=4),
        # In these cases the driver refuses graphs, and then allocations, that the plan has counted
        # on.
        Job("train", 12, 8, 2048, node_bytes=64 << 10),
        Job("segments", 12, 2, 2048, taken_mib=1500),
    ],
}
# For each mode, the warm-up events and the events that must be steady (s: step, e: evaluation, a:
# audit). Segments run their evaluations by themselves.
EVENTS = {"train": ("esssses", "sess"), "grpo": ("sss", "ss"), "segments": ("s" * 9, "sasssss")}
# The host memory that docs/internals/memory.md promises for small GPUs, by their size in GB.
HOST_BYTES_MAX = {4: 7.1e9, 6: 4.7e9}
# A floor on a shard's kernels shows that whole shards ran. These two jobs have the shortest shards.
SHORT_SHARDS = {Job("grpo", 12, 8, 1024, model="lfm2"): 4600, Job("grpo", 24, 8, 1024, cards=4): 4700}
RESULT_TENSORS = 450
GRAPH_BYTES_MAX = 200 << 20  # the most memory that one program's CUDA graph takes


def cards_check(job, plan, steady):
    """Checks a job on several GPUs. Which GPU gets a shard is a race, so a spare buffer or a graph
    may be used for the first time late in the run.
    """
    assert all(record["plans"] == record["loaded_bytes"] == 0 for record in steady)
    assert sum(record["allocations"] for record in steady) <= RESULT_TENSORS * (job.cards - 1) * (job.shards > job.cards)
    for event in {record["event"] for record in steady} & set("sd"):
        assert any(record["least_kernels"] > SHORT_SHARDS.get(job, 4900) for record in steady if record["event"] == event)
    assert steady[-1]["bytes"] <= min(1.02 * plan["peak_bytes"], plan["limit_bytes"])
    # The host must wait once for a whole pinned block, and not for each of its tensors.
    assert plan["host_bytes"] or min(record["waits"] for record in steady if record["event"] == "s") < 20 * job.shards


def job_check(program, job):
    first, later = EVENTS[job.mode]
    plan, *records = job_run(program, job, first + later)
    print(job, plan, *records, sep="\n  ", flush=True)
    assert plan["fits"] and plan["steady"]
    assert plan["broker_fits"] or job.mode != "segments"
    assert job.card_gb not in HOST_BYTES_MAX or 0 < plan["host_bytes"] <= HOST_BYTES_MAX[job.card_gb]
    steady = records[len(first) * len(records) // len(first + later):]
    if job.cards > 1:
        cards_check(job, plan, steady)
        return
    for record in steady:
        assert record["plans"] == record["allocations"] == record["loaded_bytes"] == 0, record
    last = steady[-1]
    assert last["captured"] == 0 and last["launched"] + last["replayed"] > SHORT_SHARDS.get(job, 5000) * job.shards
    if job.taken_mib or job.node_bytes != Job.node_bytes:
        return
    assert 0.95 * plan["peak_bytes"] <= last["bytes"] <= min(1.02 * plan["peak_bytes"], plan["limit_bytes"])
    room_bytes = min(plan["limit_bytes"] / 32, plan["limit_bytes"] - last["bytes"] + last["graph_bytes"])
    assert last["graph_bytes"] <= room_bytes
    # Fitting the job comes before graphs, so graphs may lack room only once nearly everything is
    # recomputed.
    if room_bytes > GRAPH_BYTES_MAX or plan["recomputed"] < 0.3:
        # Only the scan of the outputs for NaN is always launched outside graphs.
        assert last["launched"] < last["replayed"] / 3 or last["graph_bytes"] > room_bytes - GRAPH_BYTES_MAX
        # A segment's state alternates between two sets of buffers, and there may be room for the
        # graphs of only one set.
        steps = [record["replayed"] for record in steady if record["event"] == "s"]
        assert all(one + next_one > 5000 for one, next_one in itertools.pairwise(steps))
        assert all(record["replayed"] > 10 * record["launched"] for record in steady if record["event"] == "d")


for number, case in enumerate(CASES[sys.argv[2]]):
    if str(number) in sys.argv[3:] or not sys.argv[3:]:
        job_check(sys.argv[1], case)
