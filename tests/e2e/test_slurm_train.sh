#!/bin/sh
# Runs `sbatch train.sh` under a real Slurm, without access to the Hugging Face Hub. A run on a GPU
# is preempted twice, and must give the weights of an uninterrupted run. A run on the CPU detects
# its time limit and continues afterwards, but stays cancelled after scancel.
#
#   test_slurm_train.sh GRADMILL FAKE-DRIVER
# shellcheck source=tests/e2e/template.sh
. "$(dirname "$0")/template.sh"
# shellcheck source=tests/e2e/slurm.sh
. "$(dirname "$0")/slurm.sh"
slurm_require
template_open "$@"

state_is() { scontrol show job "$id" | grep -q "JobState=$1 "; }
advanced() { # FOLDER STEPS
    ! gone || fail "the run has ended: $(tail -n 3 "slurm-$id.out")"
    has_steps "$@"
}
task_pid() { scontrol listpids "$id" | awk '$3 == 0 && $4 == 0 { print $1 }'; } # of the first step's first task
saves() { grep -c "gradmill train: $1" "slurm-$id.out"; }

export PATH="$dir/bin:$PATH" HF_HOME="$dir/huggingface"
lora_prepare "$dir/work" 200
trap 'slurm_stop; market_close' EXIT
slurm_start
cd "$dir/work" || exit 1
cp "$sources/examples/batch/train.sh" .

# This wrapper makes every other squeue call inside a Slurm job fail, as with an overloaded
# controller.
cat >"$dir/bin/squeue" <<END
#!/bin/sh
if [ -n "\${SLURM_JOB_ID:-}" ] && ! rmdir "$dir/has-failed" 2>/dev/null; then
    mkdir "$dir/has-failed"
    echo 'slurm_load_jobs error: Socket timed out on send/recv operation' >&2
    exit 1
fi
exec $(command -v squeue) "\$@"
END
chmod +x "$dir/bin/squeue"
hash -r

id=$(sbatch --parsable train.sh) || fail "the job was refused"
for restarts in 1 2; do
    until_true advanced model "$(steps_of model)"
    # Suspend the run, so that it cannot finish before it is preempted. Slurm sends SIGCONT before
    # SIGTERM.
    kill -STOP "$(task_pid)" || fail "the run has no process"
    srun --partition=owner --gres=gpu:4 --job-name=owner true || fail "the owner's job ended with $?"
    until_true has_restarts "$id" $restarts
    [ "$(saves preempted)" -eq $restarts ] || fail "the run did not save its state when it was preempted"
done
until_true gone
state_is COMPLETED || fail "the job has not completed"
[ "$(grep -c 'on cuda:0' "slurm-$id.out")" -eq 3 ] || fail "the run was not on the GPU each time"
same_adapter model
sbatch --wait train.sh >/dev/null || fail "a finished run is no success"
template_ran examples/batch/train.sh

id=$(sbatch --parsable --gres=none --cpus-per-task=1 --time=1 train.sh job.json --out long --set train.steps=1000000)
until_true has_restarts "$id" 1
[ "$(saves 'the time is up')" -eq 1 ] || fail "the run did not keep to its time limit"
until_true advanced long "$(steps_of long)"
scancel --signal=USR1 "$id"
until_true has_restarts "$id" 2
until_true advanced long "$(steps_of long)"
scancel "$id"
until_true gone
state_is CANCELLED || fail "the job is not cancelled"
say "ok: the time limit and SIGUSR1 requeue the job, and scancel does not"

! sbatch --wait train.sh missing.json --out none >/dev/null || fail "a run that fails is a success"
templates_all_ran slurm_train
