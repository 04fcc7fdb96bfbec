#!/bin/sh
# Tests Python's train() on SSH hosts, also with a reward function, which runs on the laptop.
#
#   test_python.sh GRADMILL LIBRARY
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
root=$(realpath "$(dirname "$0")/../..")
[ -x "$root/build-python/bin/python" ] || exit 77
GRADMILL_LIBRARY=$(realpath "$2")
export GRADMILL_LIBRARY PYTHONPATH="$root/python"
hosts_open "$@"
job_write job 12 2 0
mkdir grpo && cp "$root"/tests/stored/rollouts1/* grpo
sed -i 's/"name": "counting"/"version": 1, &/' grpo/job.json
host_make box
host_own box
host_boot box

$inside "$root/build-python/bin/python" - >python.log 2>&1 <<'END' || fail "Python has ended with $?"
import gradmill

steps = []
run = gradmill.train("job.json", ssh="box", vouch=True, out="model", callback=steps.append)
assert run.params == gradmill.train("job.json", out="alone").params
assert run.step == 12 and steps[-1]["step"] == 12 and run.result["verify"]["text"]

try:
    gradmill.train("job.json", ssh=[], out="nowhere")
    raise AssertionError("a job without hosts has run")
except gradmill.Error as failure:
    assert "at least one host" in failure.message

try:
    gradmill.train("job.json", ssh="box", out="nowhere")
    raise AssertionError("a single host was trusted unasked")
except gradmill.Error as failure:
    assert "vouch" in failure.message, failure.message
assert gradmill.sweep("job.json", ssh="box", vouch=True, out="runs", sweep={"seed": [3]}).best.params == run.params

calls, fails_after = 0, 1

def reward(prompts, completions, **columns):
    global calls
    calls += 1
    if calls > fails_after:
        raise KeyError("a fault of the user's")
    return [float(len(set(completion))) for completion in completions]

try:
    gradmill.train("grpo/job.json", ssh=["box"], vouch=True, out="rewarded", reward=reward)
    raise AssertionError("the reward function has not failed")
except gradmill.InputError as failure:
    assert "the same call continues" in failure.message

calls, fails_after = 0, 100
remote = gradmill.train("grpo/job.json", ssh=["box"], out="rewarded", reward=reward)
calls_remote, calls = calls, 0
assert remote.params == gradmill.train("grpo/job.json", out="local", reward=reward).params
assert calls_remote == calls - 1, "the second call did not go on where the first stopped"
END
until_true is_clean box
[ ! -e rewarded.private/pool ] || fail "the pool is left"
