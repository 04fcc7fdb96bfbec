#!/bin/sh
# `train --ssh` must give the same result as `train`, even with a base model that lies beside a job
# file in another folder. `verify` must not contact a broker, since the temporary pool is gone and
# the user's own broker never had the job.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write first 1 1 0
mkdir project
"$gradmill" train first.json --out project/base --threads 1 --json >/dev/null || fail "no model to begin with"
cp text.txt project
cat >project/lora.json <<END
{ "version": 1, "name": "lora", "model": { "base": "base" }, "adapter": { "rank": 1, "modules": ["c_attn"] },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 },
  "train": { "steps": 3, "batch": 2, "seq": 16, "save_every": 2, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
"$gradmill" train project/lora.json --out alone --threads 1 --json >/dev/null || fail "the job does not train here"
host_make box
host_own box
host_boot box

ends 0 'params' train project/lora.json --vouch --ssh box --out model
for file in adapter_config.json adapter_model.safetensors base_fingerprint.json checkpoint-2/adapter_config.json; do
    cmp "alone/$file" "model/$file" || fail "$file is not that of train"
done
"$gradmill" merge model --out merged >/dev/null || fail "merge does not find the base"

"$gradmill" key new own.key >/dev/null
export GRADMILL_KEY=own.key GRADMILL_BROKER=tcp://127.0.0.1:1 GRADMILL_BROKER_KEY=own.key.pub
ends 0 'did not run at your broker' verify model --base project/base --data text.txt --replay all
says '^Reproduced'
[ "$(grep '^not checked' last.log)" = 'not checked: checkpoint-2/' ] || fail "verify names other files than the checkpoint"
! grep 'name for its base\|no report\|127.0.0.1' last.log || fail "verify has found another base, or has asked the broker"
