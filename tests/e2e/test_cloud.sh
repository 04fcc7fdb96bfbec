#!/bin/sh
# The command of each template in examples/cloud/ joins a closed broker from an empty machine and does work. Each
# machine is then lost without warning, and the job ends with the weights of the job alone.
python=$PWD/build-hub/bin/python
"$python" -c 'import yaml' 2>/dev/null || { echo "PyYAML is not here: scripts/install-deps --lint"; exit 77; }
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$(realpath "$1")"
mkdir -p "$dir/release/bin"
ln -s "$gradmill" "$dir/release/bin/gradmill"
export GRADMILL_THREADS=1 CUDA_VISIBLE_DEVICES='' OCL_ICD_VENDORS=/dev/null

job_write job 150 2 0 64
train_alone job
broker_start --closed
operate members add "$dir/requester.key.pub" --role buyer >/dev/null || fail "no buyer"
INVITATION=$(operate invite --role worker --uses 4 2>/dev/null)
export INVITATION
worker_start house
job_submit job

is_paid() {
    runs "$1" || fail "$1 has ended"
    ! job_over || job_submit job
    has_tokens "$1/gradmill-worker" verdict
}
for name in skypilot dstack vast salad; do
    mkdir "$dir/$name"
    tar -czf "$dir/$name/gradmill.tar.gz" -C "$dir" release
    command=$("$python" tests/e2e/cloud.py command $name) || fail "$name has no command"
    (cd "$dir/$name" && HOME=$PWD PATH=$dir/release/bin:$PATH exec sh -ec "$command") >"$dir/$name.log" 2>&1 &
    echo $! >"$dir/$name.pid"
    until_true is_paid $name
    finish KILL $name
    say "ok: $name"
done
job_wait
same_params "four cards were lost"
