#!/bin/sh
# Adapters that also train the embeddings and the output head must give the same files locally and
# through a broker, and their results must pass the audits.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"

base_make "$(dirname "$0")"
# shellcheck disable=SC2119 # it needs no options
broker_start
worker_start house
worker_start a

for name in pairs copies; do
    case $name in
    pairs) adapter='"modules": ["c_attn", "wte"], "ensure_weight_tying": true' ;;
    copies) adapter='"modules": ["c_attn", "wte"], "modules_to_save": ["lm_head", "ln_f"]' ;;
    esac
    cat >"$dir/$name.json" <<END
{ "version": 1, "name": "$name", "model": { "base": "$dir/base" }, "adapter": { "rank": 3, $adapter },
  "data": { "kind": "bytes", "path": "text.txt", "validation": 0 }, "verify": { "replay": 0.5 },
  "train": { "steps": 6, "batch": 4, "shards": 2, "seq": 16, "optimizer": { "lr": 0.01 } } }
END
    train_alone $name
    job_submit $name
    job_wait
    same_params "$name"
    for file in adapter_model.safetensors base_fingerprint.json; do
        cmp "$dir/fetched/$file" "$dir/alone-$name/$file" || fail "$name: $file differs"
    done
    hashes=$(grep '^- Hash' "$dir/alone-$name/README.md") || fail "$name: the card has no hashes"
    [ "$(grep '^- Hash' "$dir/fetched/README.md")" = "$hashes" ] || fail "$name: the cards differ"
    ! grep -F "$dir" "$dir/fetched/README.md" || fail "$name: the card names a path"
    rm -r "$dir/fetched"
done
! grep -E 'was wrong|banned' "$dir/broker.log" || fail "an honest worker lost trust"
