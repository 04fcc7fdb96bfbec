#!/bin/sh
# Trains a model exported from PyTorch over SSH, so that its frozen tensors go through the tunnel.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
stored=$(realpath "$(dirname "$0")/../training/model/exported/tagger")
hosts_open "$@"
cp "$stored"/* .
train_alone job
host_make box
host_own box
host_boot box
laptop train job.json --vouch --ssh box --out model
has_trained model job
grep -q 'beyond the reach of audits' "$dir/model/README.md" || fail "the model card does not say what audits reach"
