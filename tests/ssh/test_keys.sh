#!/bin/sh
# `train --ssh` must work on a file system without permission bits, such as a Windows drive under
# WSL2. It must also resume a run that an earlier release left stopped, with its keys inside the
# run's folder.
stored=$(realpath "$(dirname "$0")/../stored")
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
command -v bindfs >/dev/null || exit 77
hosts_open "$@"
host_make box
host_own box
host_boot box

job_write job 4 1 0
train_alone job
mkdir disk c
bindfs -f -p a+rwx --chmod-ignore disk c &
echo $! >bindfs.pid
until_true eval 'mountpoint -q c || ! runs bindfs'
runs bindfs || exit 77
mounted=$dir/c
laptop train job.json --vouch --ssh box --out c/model
has_trained c/model job
! grep 'warning' last.log | grep -v 'no GPU' || fail "the file system has caused a warning"
[ -z "$(ls "$HOME/.local/state/gradmill/pools")" ] || fail "the keys have outlived their pool"
ends 7 'name a folder on another one with --dir' up --dir c/pool --listen tcp://127.0.0.1:0

tar -xJf "$stored/stopped-ssh1.txz"
cp -a stopped abandoned
cp earlier.json unchanged.json
sed -i 's/"name": "earlier"/"version": 1, &/' earlier.json
train_alone earlier
mv unchanged.json earlier.json
ends 0 'is stopped' status stopped
laptop train earlier.json --ssh box --out stopped
has_trained stopped earlier
says 'attaches to its job'
says 'only audited' # It keeps its terms, so one host suffices without --vouch.
ends 0 'weights abandoned/checkpoint-[1-9]' fetch abandoned # The job asks for no checkpoints.
ends 0 'box: ' cancel abandoned
[ -f abandoned/model.safetensors ] || fail "a cancelled pool of an earlier release has left no weights"

# Also resume a stored run whose keys are in ~/.local/state.
rm -r stopped
tar -xJf "$stored/stopped-ssh1-keys.txz"
mv pools/* "$HOME/.local/state/gradmill/pools/"
laptop train earlier.json --ssh box --out stopped
has_trained stopped earlier
says 'attaches to its job'
