#!/bin/sh
# With a fake NVIDIA driver and NVML, checks that `gradmill top` names a GPU that cannot be opened,
# is hot, has lost a sensor or is closed. A GPU can be paused by any of its names, and the pause is
# stored under its id.
#
#   test_card_states.sh GRADMILL FAKE-DRIVER FAKE-NVML
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
# shellcheck source=tests/e2e/top.sh
. "$(dirname "$0")/top.sh"
market_open "$1"
export LD_LIBRARY_PATH="${3%/*}:${2%/*}" OCL_ICD_VENDORS=/dev/null
export GM_FAKE_CUDA_DEVICES=2 GM_FAKE_CUDA_CAPABILITY=61 GM_FAKE_CUDA_CARDS="$dir" GM_FAKE_NVML="$dir"
unset CUDA_VISIBLE_DEVICES
if "$gradmill" devices --no-test | grep -q 'built without CUDA kernels'; then
    say "skipped: gradmill was built without CUDA kernels"
    exit 77
fi

# The fakes' control files are named by the driver's numbering, in which cuda:0 is 1 and cuda:1 is
# 0.
first_card_has() { echo "$1" >"$dir/new" && mv "$dir/new" "$dir/1"; }
card_field() { # LABEL FIELD
    "$gradmill" devices --no-test --json | grep -o "\"device\":\"$1\"[^}]*" | text_field "$2"
}
told() { # SLOT CONDITION TEXT: everywhere, and with the card's name
    until_true holds a "slots[$1]['condition'] == '$2'"
    card=$(value a "slots[$1]['device']") label=$(value a "slots[$1]['label']")
    shows a "^warning $card: $3" || fail "top does not say of $card: $3"
    serves /healthz "^warning: $card: $3" || fail "/healthz says $(cat "$dir/page.txt")"
    serves /metrics "device=\"$label\",state=\"$2\"} 1" || fail "no metric says that $label is $2"
}
own() { "$gradmill" "$@" --dir "$dir/a" >"$dir/said.txt" 2>&1; }
is_paused() { holds a "slots[$1]['activity'] == 'paused'"; }

page=127.0.0.1:$(port_from $((port + 2)))
line="broker $(key_hex broker) at $address"
broker_start --price 1000
touch "$dir/0" "$dir/1"
id=$(card_field cuda:0 id) pci=$(card_field cuda:0 pci)
if [ -z "$id" ] || [ -z "$pci" ]; then fail "cuda:0 has no id or address"; fi

# Another program occupies cuda:1, and cuda:0 is paused by a file in the previous release's format.
touch "$dir/busy.0"
mkdir "$dir/a"
echo 0 >"$dir/a/paused-cuda:0"
start a worker --join "$line" --dir "$dir/a" --device gpus --max-temperature 80 --yield --http "$page"
until_true holds a 'len(slots) == 2'
told 1 unopened 'cannot be opened: '
until_true is_paused 0
if [ -e "$dir/a/paused-cuda:0" ] || [ ! -e "$dir/a/paused-$id" ]; then
    fail "the pause is kept as $(echo "$dir"/a/paused*)"
fi
own resume --device "${pci#0000:}" || fail "resume by the address: $(cat "$dir/said.txt")"
[ ! -e "$dir/a/paused-$id" ] || fail "the pause is still remembered"
for names in "0000$pci" "${id#GPU-}" cuda gpus "1,$id"; do
    until_true holds a 'slots[0]["activity"] != "paused"'
    own pause --device "$names" || fail "pause --device $names: $(cat "$dir/said.txt")"
    until_true is_paused 0
    own resume
done
! own pause --device cuda:0,cuda:2 || fail "a card that is not there was paused"
[ ! -e "$dir/a/paused-$id" ] || fail "a command that was refused has paused a card"

first_card_has 'temperature 91'
told 0 hot 'cooling down from 91'
first_card_has 'fail temperature 999'
told 0 unreadable 'cannot read the temperature'
first_card_has 'graphics 4242 16000 90'
told 0 yields 'yields to '
until_true holds a 'slots[0]["closed"]'
shows a 'closed: the worker holds none' || fail "top does not say that the card is closed"
finish TERM a

first_card_has 'power 250'
"$gradmill" price --join "$line" --device cuda:0 --power-price 0.4 --watts 1 >"$dir/price.txt"
grep -q ' 250 W cost 0\.1 credits per hour' "$dir/price.txt" || fail "price says $(cat "$dir/price.txt")"
