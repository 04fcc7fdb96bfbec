#!/bin/sh
# Prints how many bytes an untrusted worker has received and sent at two points of a LoRA job,
# according to the kernel's TCP counters.
# usage: traffic.sh GRADMILL [MODEL]
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../../tests/e2e/market.sh"

model=${2:-HuggingFaceTB/SmolLM2-135M-Instruct}
patience_s=3000

traffic() {
    ss -Htinp | grep -A 1 "pid=$(pid_of provider)," | grep -oE 'bytes_(sent|received):[0-9]+' |
        awk -F : '{ sum[$1] += $2 / 1e6 }
            END { printf "received %.2f MB, sent %.2f MB", sum["bytes_received"], sum["bytes_sent"] }'
}

command -v ss >/dev/null || { say "traffic.sh needs ss (apt-get install iproute2)"; exit 1; }
"$1" pull "$model" >&2 || exit 1
market_open "$1"
cat >"$dir/job.json" <<END
{ "version": 1, "name": "traffic", "model": { "base": "$model" }, "adapter": { "rank": 16 },
  "data": { "kind": "text", "path": "/usr/share/common-licenses/GPL-3", "validation": 0 },
  "train": { "steps": 20, "batch": 1, "seq": 32 }, "verify": { "replay": 0, "replicate": 0 } }
END
broker_start --replay-first 0 --heartbeat 30s
worker_start house --memory 200MiB # enough for updates, and too little for gradients
HF_HOME=$dir/empty worker_start provider
job_submit job
for step in 1 6; do
    until_true job_at $step
    # Pause the trusted worker, which runs the updates, so that the job stalls and all transfers
    # end.
    kill -STOP "$(pid_of house)"
    sleep 15
    say "after $(($(job_number step) + 1)) tasks: $(traffic)"
    kill -CONT "$(pid_of house)"
done
