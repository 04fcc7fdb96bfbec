#!/bin/sh
# Runs two job arrays of examples/batch/slurm.sh under a real Slurm, with one key and one home
# folder: one on CPUs, and one with two GPUs per worker. When another Slurm job needs the GPUs,
# those workers exit by themselves and later come back. The weights must match those of local
# training.
#
#   test_slurm.sh GRADMILL FAKE-DRIVER
# shellcheck disable=SC2034 # job_write then leaves twins at their default
GM_E2E_TWINS=yes
# shellcheck source=tests/e2e/template.sh
. "$(dirname "$0")/template.sh"
# shellcheck source=tests/e2e/slurm.sh
. "$(dirname "$0")/slurm.sh"
slurm_require
template_open "$@"

array_submit() { sbatch --parsable --partition=idle --output="$dir/array-%A_%a.log" "$@"; }
field() { squeue -h -j "$1" -o "$2"; }
slot_of() { field "$1" %k | sed -n 's/.*gradmill:array:\([0-9]*\)+.*/\1/p'; }
folder_of() { echo "$dir/home/array-$(slot_of "$1")"; }
on_cpu() { has_slots "$(folder_of "$1")" "$(slot_of "$1")=cpu"; }
on_gpus() { slot=$(slot_of "$1") && has_slots "$(folder_of "$1")" "$slot=cuda" "$((slot + 1))=cuda"; }

# Waits until every worker runs with the device slots that it claimed and is listed by the broker,
# and checks that no slot is claimed twice.
all_ready() {
    for member in 0 1; do
        until_true on_cpu "${cpus}_$member"
        until_true on_gpus "${gpus}_$member"
        until_true has_label "${cpus}_$member"
        until_true has_label "${gpus}_$member"
    done
    taken=$(squeue -h -o %k | awk -F '[:+]' '{ for (i = 0; i < $4; i++) print $3 + i }' | sort -u | wc -l)
    [ "$taken" -eq 6 ] || fail "six devices have $taken slots"
}
all_paid() {
    for member in "${cpus}_0" "${cpus}_1" "${gpus}_0" "${gpus}_1"; do
        has_tokens "home/array-$(slot_of "$member")" verdict || return 1
    done
}

job_write job 30 8 0
train_alone job
# shellcheck disable=SC2119 # none of the arguments
broker_start
worker_start house
trap 'slurm_stop; market_close' EXIT
slurm_start
key_make array
operate members add "$dir/array.key.pub" --role worker --vouch >/dev/null || fail "the shared key is not vouched for"
export PATH="$dir/bin:$PATH" GRADMILL_KEY="$dir/array.key" GRADMILL_HOME="$dir/home" GRADMILL_BROKER="$address" \
    GRADMILL_BROKER_KEY="$dir/broker.key.pub"
template=examples/batch/slurm.sh

# The time limits keep the workers from outliving a test that is killed.
cpus=$(array_submit --array=0-1 --time=15 --comment='project 7' $template) || fail "the first array was refused"
gpus=$(array_submit --array=0-1 --time=15 --gres=gpu:2 $template --cache "$dir/scratch") || fail "the second was refused"
all_ready
field "${cpus}_0" %k | grep -q '^project 7 ' || fail "the user's comment is lost"
job_until job all_paid
[ "$(find "$dir/scratch" -name blobs | wc -l)" -eq 2 ] || fail "the GPUs' workers have no cache each on the scratch disk"
template_ran $template
say "ok: two arrays work side by side"

job_submit job
srun --partition=owner --gres=gpu:4 --job-name=owner true || fail "the owner's job ended with $?"
for member in 0 1; do
    # Only a worker that exits by itself logs this, not one that Slurm kills after the grace time.
    grep -q 'preempted: start the worker again' "$dir/array-${gpus}_$member.log" || fail "a worker did not make room"
    until_true has_restarts "${gpus}_$member" 1
done
all_ready
job_wait
rm -r "$dir/fetched"
same_params "a job on a cluster"

# The last member of a job array has the array's own id, so requeueing it by that id would wrongly
# requeue all members.
before=$(scontrol show job "${cpus}_0" | grep -o 'Restarts=[0-9]*')
scancel --signal=TERM "${cpus}_1"
until_true grep -q 'preempted: start the worker again' "$dir/array-${cpus}_1.log"
until_true has_restarts "${cpus}_1" '[1-9]'
has_restarts "${cpus}_0" "${before#*=}" || fail "a member was requeued with another"

scancel -n gradmill
until_true gone
templates_all_ran slurm
