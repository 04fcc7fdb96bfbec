#!/bin/sh
# Tests training on conversations with tools under a job's own chat template, and DPO of an adapter
# and of a whole model. Each must give the same weights locally and through a broker, both in shards
# beside a cheating worker, which is banned, and in segments.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"
export spot_checks=yes

base_make "$here"
echo '{"eos_token": "<|im_end|>"}' >"$dir/base/tokenizer_config.json"
cat >"$dir/own.jinja" <<'END'
{%- for tool in tools or [] %}{{ tool.function.name }};{% endfor %}
{%- for m in messages %}{{ m.role[0] }}:{{ m.content | trim }}<|im_end|>{% endfor %}
{%- if add_generation_prompt %}a:{% endif %}
END
awk -v dir="$dir" 'BEGIN { for (i = 0; i < 24; i++) {
    question = sprintf("{\"role\": \"user\", \"content\": \"%d?\"}", i)
    good = "{\"role\": \"assistant\", \"content\": \"yes\"}"
    printf "{\"messages\": [%s, %s], \"tools\": [{\"type\": \"function\", \"function\": {\"name\": \"t\"}}]}\n",
        question, good >(dir "/chats.jsonl")
    printf "{\"prompt\": [%s], \"chosen\": [%s], \"rejected\": [{\"role\": \"assistant\", \"content\": \"no\"}]}\n",
        question, good >(dir "/pairs.jsonl") } }'

job_make() { # NAME FILE FIELDS
    cat >"$dir/$1.json" <<END
{ "version": 1, "name": "$1", "model": { "base": "base" }, $3
  "data": { "path": "$2.jsonl", "validation": 0.2 },
  "train": { "steps": 12, "batch": 4, "shards": 2, "optimizer": { "lr": 0.01 } } }
END
    rm -rf "$dir/fetched"
    train_alone "$1"
}
dpo_learned() {
    tail -n 1 "$dir/alone.json" | grep -o '"loss_[a-z]*":[0-9.]*' | cut -d: -f2 |
        awk 'NR == 1 && ($1 < 0.693147 || $1 > 0.693148) || NR == 2 && $1 > 0.65 { bad = 1 } END { exit bad || NR < 2 }' ||
        fail "the loss does not fall from ln 2: $(cat "$dir/alone.json")"
}

broker_start
worker_start house
liar_start liar element
job_make whole pairs '"objective": "dpo", "chat_template": "own.jinja",'
dpo_learned
job_submit whole
until_true grep -q "key $(key_hex liar) is banned" "$dir/broker.log"
worker_start a
job_wait
same_params "DPO of a whole model beside a liar"
cmp "$dir/fetched/model.safetensors" "$dir/alone-whole/model.safetensors" || fail "the weights' files differ"

job_make chats chats '"adapter": { "rank": 4 }, "chat_template": "own.jinja",'
job=$(ask submit "$dir/chats.json" --set train.steps=12 --json | text_field job)
job_wait
same_params "conversations with tools"

for name in liar a house broker; do # the next broker knows of no ban
    finish TERM $name
done
rm -rf "$dir/broker"
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
job_make adapter pairs '"objective": "dpo", "adapter": { "from": "alone-chats" },'
dpo_learned
job_submit adapter
job_wait
same_params "DPO of the tuned adapter in segments"
cmp "$dir/own.jinja" "$dir/fetched/chat_template.jinja" || fail "the adapter lost its template"
ask verify "$job" --replay 1 --job "$dir/adapter.json" --json >"$dir/report.json" || fail "the replay differs"
[ "$(number_field segment_audits <"$dir/report.json")" -ge 1 ] || fail "no segment was audited"
