#!/bin/sh
# Started by htcondor.sub: htcondor.sh BROKER PROCESS RECEIPTS LABEL. HTCondor transfers the directory RECEIPTS between
# machines, and holds a job that exits without it. The blob cache is large, so it is not transferred.
mkdir -p "$3" worker && ln -sfn "../$3" worker/receipts || exit
chmod 600 workers.key || exit

# Workers share one key, and each GPU needs its own slot number under that key. The machine's ad
# counts the job's GPUs. _CONDOR_AssignedGPUs cannot, because it says 10000 for none.
gpus=$(sed -n 's/^GPUs *= *\([0-9][0-9]*\).*/\1/p' "${_CONDOR_MACHINE_AD:-/dev/null}")
if [ "${gpus:-0}" -gt 0 ]; then
    slot=$(($2 * gpus)) device=--device=gpus
else
    slot=$2 device=--threads=1
fi
exec gradmill worker --broker "$1" --broker-key broker.key.pub --key workers.key --slot "$slot" --dir worker \
    --label "${4:-}" "$device" --exit-when-idle 30m --grace 20s
