#!/bin/sh
# The buyer's Hugging Face Hub is down during `submit`. Workers still fetch the base model from
# their own Hub if it is known to be public, and are never told the name of one that may be private.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/e2e/hub.sh
. "$(dirname "$0")/hub.sh"

text_make | head -n 30 >"$dir/text.txt"
for seed in 1 2; do base_train base$seed $seed; done
base_bytes=$(wc -c <"$dir/base1/model.safetensors")
publish good/unknown base1
unset HF_TOKEN
publish good/public base2
finish KILL buyers
broker_start --http 127.0.0.1:0
house_start --hub "$hub"

run good/public '' 'uploads the base'
is_small "$went"
run good/unknown '' 'does not say whether it is public'
! grep unknown "$dir/owners/log" || fail "a worker was told the name of a base that may be private"
