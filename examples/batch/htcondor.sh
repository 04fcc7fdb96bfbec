#!/bin/sh
# Started by htcondor.sub: htcondor.sh BROKER SLOT RECEIPTS LABEL. HTCondor transfers the directory RECEIPTS between
# machines, and holds a job that exits without it. The blob cache is large, so it is not transferred.
mkdir -p "$3" worker && ln -sfn "../$3" worker/receipts || exit
chmod 600 workers.key || exit
exec gradmill worker --broker "$1" --broker-key broker.key.pub --key workers.key --slot "$2" --dir worker \
    --label "${4:-}" --threads 1 --exit-when-idle 30m --grace 20s
