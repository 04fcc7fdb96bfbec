#!/bin/sh
# Runs jobs in segments on simulated markets with many faults: simulate_segments.sh GRADMILL [SEEDS]
# A simulation fails by itself if the broker violates an invariant, or its ledger does not balance.
set -eu
# shellcheck source=tests/cli/lib.sh
. tests/cli/lib.sh

head -c 40000 /dev/zero >text.txt
echo '{ "model_type": "gpt2", "vocab_size": 256, "n_positions": 32, "n_embd": 32, "n_layer": 1, "n_head": 2 }' >config.json

# storm VERIFY OPTION...: simulates a faulty market, and checks that every job ends and no honest
# worker is banned.
storm() {
    cat >job.json <<END
{ "version": 1, "name": "storm", "model": { "config": "config.json" }, "verify": { $1 },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0.1 },
  "train": { $diloco "steps": 150, "batch": 160, "seq": 32, "shards": 10, "dropout": 0, "optimizer": { "name": "sgd", "lr": 1 } } }
END
    market="$* --seed $seed"
    shift
    expect 0 '"banned_honest":0' simulate job.json --json --seed "$seed" --segments always --segment-time 10s --workers 6 \
        --gflops 1 --line 200KiB --house-gflops 1 --price 2 --stay 4m --trouble 2m --loss 20 --for 6h "$@"
    ! grep '"event":"job"' said.txt | grep -qv "\"state\":\"done\",\"step\":$end," || fail "$market: $(cat said.txt)"
    [ "$(figure segments)" -gt 0 ] || fail "$market: no segments: $(cat said.txt)"
    banned=$((banned + $(figure banned)))
    disputes=$((disputes + $(figure disputes)))
    deaths=$((deaths + $(figure broker_deaths)))
    left=$((left + $(figure left)))
}
figure() { sed -n "s/.*\"event\":\"simulated\".*\"$1\":\([^,}]*\).*/\1/p" said.txt; }
honest() { ! grep -q '"forged":true' said.txt || fail "$market: forged weights: $(cat said.txt)"; }
# Checks that forged weights are marked as doubtful, unless some cheater was never caught.
marked() {
    ! grep -q '"forged":true,"doubtful_steps":0' said.txt || [ "$(figure banned)" -lt "$(figure liars)" ] ||
        fail "$market: forged weights without a mark: $(cat said.txt)"
}

banned=0 disputes=0 deaths=0 left=0
for seed in ${2:-1 2 3}; do
    diloco='"diloco": { "replicas": 2, "inner_steps": 15 },' end=10
    storm '"replicate": 1' --liars 2 --forged 30
    honest
    diloco='' end=150
    storm '' --copies 2
    honest
    storm '"replicate": 1' --liars 2 --forged 30
    honest
    storm '"replicate": 1' --liars 2 --forged 30 --house-memory 1MiB
    honest
    storm '' --liars 2
    marked
    storm '"replay": 0.3' --liars 2 --forged 30 --copies 2
    marked
done
[ $((banned * disputes * deaths * left)) -gt 0 ] ||
    fail "too calm: $banned banned, $disputes disputes, $deaths deaths of the broker, $left workers left"
echo "ok: $banned liars banned, $disputes disputes, $deaths deaths of the broker, $left workers left"
