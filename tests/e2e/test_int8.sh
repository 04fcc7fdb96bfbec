#!/bin/sh
# A LoRA job in int8 must give the same weights locally and through a broker: in shards beside a
# cheating worker, in segments that a second worker repeats, and with packing, DPO and DiLoCo. It
# costs less than in f32. The same holds for a job that trains all weights, under int8/2.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

base_make "$here"
echo '{"eos_token": "<|im_end|>"}' >"$dir/base/tokenizer_config.json"
awk -v dir="$dir" 'BEGIN { for (i = 0; i < 90; i++) {
    printf "{\"prompt\": \"%d:\", \"completion\": \" %d\"}\n", i, i * i >(dir "/texts.jsonl")
    printf "{\"prompt\": \"%d:\", \"chosen\": \" yes\", \"rejected\": \" no\"}\n", i >(dir "/pairs.jsonl") } }'

job_make() { # NAME DATA-FIELDS [TOP-FIELDS [TRAIN-FIELDS]]
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base" }, "adapter": { "rank": 4 }, "precision": "int8", ${3:-}
  "data": { $2, "validation": 0.2 },
  "train": { "steps": 10, "batch": 4, "shards": 2, ${4:-} "optimizer": { "lr": 0.01 } } }
END
    rm -rf "$dir/fetched"
    train_alone "$1"
}

refuses() { # TEXT OPTIONS...
    text=$1
    shift
    "$gradmill" train "$dir/packed.json" --out "$dir/refused" "$@" 2>"$dir/said.txt" && fail "taken: $*"
    tr -s '\n ' ' ' <"$dir/said.txt" | grep -q "$text" || fail "$*: $(cat "$dir/said.txt")"
}

job_make packed '"path": "texts.jsonl", "packing": true'
sed 's/"int8"/"f32"/' "$dir/packed.json" >"$dir/f32.json"
train_alone f32
f32=$alone
sed 's|"precision": "int8"|"profile": "int8/1"|' "$dir/packed.json" >"$dir/named.json"
train_alone named
[ "$alone" != "$f32" ] || fail "int8 gives the weights of f32"
refuses 'int8/1 is for the matmuls with a frozen base' --set adapter=null --set profile=int8/1
refuses 'write "precision": "int8" at the top' --set train.precision=int8
refuses 'q8 stores the base in 8 bits' --set model.quantize=int8
"$gradmill" train "$dir/packed.json" --dry-run --set precision=bf16 2>&1 | tr -s '\n ' ' ' |
    grep -q 'would emulate.*"profile": "int8/2"' || fail "bf16 on a CPU does not point to int8"
refuses 'private data has a profile of its own' --set "data={\"kind\": \"private\", \"sets\": [\"x\"]}"

broker_start --price 1000000
operate credit "$dir/requester.key.pub" 1000 >/dev/null 2>&1 || fail "no credits came in"
submit() {
    job=$(ask submit "$dir/$1.json" --budget 100 --json 2>/dev/null | text_field job)
    [ -n "$job" ] || fail "$1 was not submitted"
}
cost_of() { ask submit "$dir/$1.json" --dry-run --json 2>/dev/null | text_field cost; }
awk "BEGIN { exit !(0 < $(cost_of packed) && $(cost_of packed) < 0.9 * $(cost_of f32)) }" ||
    fail "int8 costs $(cost_of packed), and f32 $(cost_of f32)"
worker_start house
scalar_start() { [ -e "$dir/a.pid" ] || worker_start a --level scalar; }
export after_ban=scalar_start
liar_convict scaled "packed rows beside a liar" submit packed
[ "$(job_text profile)" = int8/1 ] || fail "the job's profile is $(job_text profile)"

# A shard's 1,152 rows are more than one segment of a weight's gradient.
job_write whole 8 2 0.5 144
sed -i 's|exact-f32/1|int8/2|' "$dir/whole.json"
sed -i 's/"n_embd": 16/"n_embd": 48/' "$dir/config.json"
train_alone whole
whole=$alone
rm -r "$dir/fetched" "$dir"/broker/fraud/*.fraud
liar_start forger scaled
submit whole
until_true grep -q "key $(key_hex forger) is banned" "$dir/broker.log"
job_wait
same_params "all weights beside a liar"
[ "$(job_text profile)" = int8/2 ] || fail "the job's profile is $(job_text profile)"
finish TERM forger
finish TERM a

for name in house broker; do
    finish TERM $name
done
broker_start --price 1000000 --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
worker_start b --level scalar
job_make dpo '"path": "pairs.jsonl"' '"objective": "dpo", "verify": { "replicate": 1 },'
grep -q '"loss_first":0.69314' "$dir/alone.json" || fail "DPO does not begin at ln 2: $(cat "$dir/alone.json")"
"$gradmill" train "$dir/dpo.json" --out "$dir/saved" --json --set 'adapter.modules_to_save=["wte", "lm_head"]' |
    grep -q '"loss_first":0.69314' || fail "DPO with a trained head does not begin at ln 2"
submit dpo
job_wait
same_params "DPO in segments with twins"
[ "$(job_number single_steps)" = 0 ] || fail "a step has no twin"

rm -r "$dir/fetched"
alone=$whole
submit whole
job_wait
same_params "all weights in segments"
ask verify "$job" --replay 2 --job "$dir/whole.json" >/dev/null || fail "the replay differs"

job_make diloco '"path": "texts.jsonl"' '' '"diloco": { "replicas": 2, "inner_steps": 4 },'
submit diloco
job_wait
same_params DiLoCo
ask verify "$job" --replay 2 --job "$dir/diloco.json" >/dev/null || fail "the replay differs"
