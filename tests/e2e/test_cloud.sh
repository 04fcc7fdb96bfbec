#!/bin/sh
# Runs the command of each template in examples/cloud/ as on a fresh machine. It must join a
# members-only broker under the machine's id and work on its GPU, and must fail without a GPU. Each
# machine is then stopped as its cloud service would do it, or lost without warning, and the job
# must still give the weights of local training.
#
#   test_cloud.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/template.sh
. "$(dirname "$0")/template.sh"
yaml_require
template_open "$@"
mkdir "$dir/release"
cp -r "$dir/bin" "$dir/release"

job_write job 60 2 0
train_alone job
broker_start --closed
operate members add "$dir/requester.key.pub" --role buyer >/dev/null || fail "no buyer"
INVITATION=$(operate invite --role worker --uses 8 2>/dev/null)
export INVITATION
worker_start house
job_submit job

is_listed() {
    runs "$1" || fail "$1 has ended"
    has_label "$1-7"
}
is_paid() {
    runs "$1" || fail "$1 has ended"
    ! job_over || job_submit job
    has_tokens "$1/gradmill-worker" verdict
}
boot() { cd "$dir/$name" && HOME=$PWD PATH=$dir/release/bin:$PATH exec setsid sh -ec "$command" </dev/null >"$dir/$name.log" 2>&1; }

for service in skypilot:TERM dstack:INT vast:KILL salad:TERM; do
    name=${service%:*} signal=${service#*:}
    mkdir "$dir/$name"
    tar -czf "$dir/$name/gradmill.tar.gz" -C "$dir" release
    command=$("$python" tests/e2e/cloud.py command "$name") || fail "$name has no command"
    code=0
    (boot) || code=$?
    [ $code = 5 ] || fail "$name ends with $code on a machine without a GPU"
    (export LD_LIBRARY_PATH="$driver" && boot) &
    echo $! >"$dir/$name.pid"
    until_true is_listed "$name"
    until_true is_paid "$name"
    has_slots "$dir/$name/gradmill-worker" 0=cuda || fail "$name does not work on its GPU alone"
    [ "$(cat "/proc/$(pid_of "$name")/comm")" = gradmill ] || fail "$name's signal would go to a shell"
    ! grep -q invitation "/proc/$(pid_of "$name")/cmdline" || fail "$name shows its invitation in the process list"
    finish "$signal" "$name"
    [ "$signal" = KILL ] || [ "$code" = 75 ] || fail "$name ends with $code after SIG$signal"
    template_ran examples/cloud/"$name".*
    say "ok: $name"
done
job_wait
same_params "four cards were lost"
templates_all_ran cloud
