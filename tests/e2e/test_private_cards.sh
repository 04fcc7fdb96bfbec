#!/bin/sh
# `submit` decides from the cards alone whether the sites can train together and use their records.
# The texts are the stored sample of version 3 of a dataset's record.
#
#   test_private_cards.sh GRADMILL [--make]     --make writes tests/stored/site3.txz
# shellcheck disable=SC2119 # none of the arguments
here=$(cd "$(dirname "$0")" && pwd)
# shellcheck source=tests/e2e/market.sh
. "$here/market.sh"
market_open "$1"
cd "$dir" || exit 1

card_add() { # NAME FILE [FIELDS OF THE POLICY]
    echo "{ \"buyers\": [\"$(key_hex requester)\"], \"epsilon\": 20, \"delta\": 1e-5${3:+, $3} }" >policy.json
    "$gradmill" data add "$1" "$2" --policy policy.json --dir site --json | text_field card
}

seq 20 | sed 's/.*/{"person": &, "messages": [{"role": "user", "content": "a"}, {"role": "assistant", "content": "b"}]}/' >chats.jsonl
seq 20 | sed 's/.*/{"person": &, "text": "the day &"}/' >notes.jsonl
if [ "${2:-}" = --make ]; then
    card_add chats chats.jsonl >chats.card
    card_add notes notes.jsonl >notes.card
    tar --sort=name --owner=0 --group=0 -cJf "$here/../stored/site3.txz" site/private ./*.card
    exit
fi
tar -xJf "$here/../stored/site3.txz" --no-same-owner
chats=$(cat chats.card) notes=$(cat notes.card)
for card in "${chats%+*}+chat" "${notes%+*}+plain"; do
    "$gradmill" data show --dir site | grep -qxF "$card" || fail "the stored site lacks $card"
done
"$gradmill" data buyers chats requester.key.pub --dir site >/dev/null || fail "no buyer"
card_add again chats.jsonl | grep -q '+chat$' || fail "conversations are not stated"
card_add again notes.jsonl | grep -q '+plain$' || fail "plain texts are not stated"
cat chats.jsonl notes.jsonl >mixed.jsonl
card_add mixed mixed.jsonl 2>&1 >/dev/null | grep -q 'mixed.jsonl:21: .*mixed' || fail "one record could decide the card"

submit() { # CARD...
    sets=$(printf '"%s"\n' "$@" | paste -sd,)
    echo "{ \"version\": 3, \"name\": \"cards\", $model, \"data\": { \"kind\": \"private\", \"sets\": [$sets] } }" >job.json
    ask submit job.json --json >said.txt 2>&1
}
taken() {
    submit "$@" || fail "$*: $(cat said.txt)"
    ask cancel "$(text_field job <said.txt)" >/dev/null 2>&1
}
refused() { # REASON CARD...
    reason=$1
    shift
    ! submit "$@" || fail "taken, despite $reason: $*"
    tr -s '\n ' ' ' <said.txt | grep -q "$reason" || fail "expected $reason: $(cat said.txt)"
}
broker_start

echo '{ "model_type": "gradmill-mlp", "inputs": 2, "hidden": [4], "outputs": 3 }' >mlp.json
model='"model": { "config": "mlp.json" }, "train": { "steps": 1, "batch": 6, "optimizer": { "name": "sgd", "lr": 1 } }'
awk 'BEGIN { print "person,a,b,target,other"; for (i = 0; i < 50; i++) print i "," i "," 50 - i "," i % 2 "," (i > 9) }' >table.csv
columns='"columns": { "a": [0, 50], "b": [0, 50] }'
first=$(card_add first table.csv "\"classes\": 2, $columns")
swapped=$(card_add odd table.csv '"classes": 2, "columns": { "b": [0, 50], "a": [0, 50] }')
taken "$first" "$(card_add same table.csv '"noise": 2, "classes": 2, "columns": { "a": [-0.0, 5e1], "b": [0, 50.0] }')"
refused 'number 2: dataset "odd" has other columns than "first"' "$first" "$swapped"
refused 'other columns' "$first" "$(card_add odd table.csv '"classes": 2, "columns": { "a": [0, 50], "b": [0, 51] }')"
refused 'other columns' "$first" "$(card_add odd table.csv "\"classes\": 2, \"target\": \"other\", $columns")"
more=$(card_add odd table.csv "\"classes\": 3, $columns")
refused 'has 3 classes' "${first%+*}" "${more%+*}"
refused 'is number 1 already' "$first" "${first%+*}"
refused 'expected the line' "$first" "${swapped%+*}+plain"
taken "${first%+*}" "$swapped"
say "ok: tables must agree"

base_make "$here"
model='"model": { "base": "base" }, "adapter": { "rank": 2 }, "train": { "steps": 1, "batch": 4, "seq": 16 }'
refused '"chats" has conversations' "$notes" "$chats"
taken "$notes"
echo '{{ messages }}' >base/chat_template.jinja
refused '"chats" has conversations' "$chats"
refused '"chats" may have conversations' "${chats%+*}"
taken "$notes"
say "ok: conversations need a built-in template"

sed 's/"user"/"system"/' chats.jsonl >short.jsonl
short=$(card_add short short.jsonl)

# The site itself refuses a buyer who has changed the card's ending.
submit "${chats%+*}+plain" || fail "$(cat said.txt)"
worker_start house
worker_start site
until_true grep -q '"chats" has conversations' site.log
[ "$("$gradmill" data show chats --dir site --json | number_field budget_steps)" = 0 ] || fail "the budget was spent"
say "ok: the site spends nothing on a job that cannot read its conversations"
ask cancel "$(text_field job <said.txt)" >/dev/null 2>&1

# This is the template of Qwen 2's base models, which is built in.
printf %s "{% for message in messages %}{% if loop.first and messages[0]['role'] != 'system' %}{{ '<|im_start|>system
You are a helpful assistant<|im_end|>
' }}{% endif %}{{'<|im_start|>' + message['role'] + '
' + message['content'] + '<|im_end|>' + '
'}}{% endfor %}{% if add_generation_prompt %}{{ '<|im_start|>assistant
' }}{% endif %}" >qwen.jinja
model='"model": { "base": "base" }, "chat_template": "qwen.jinja", "adapter": { "rank": 2 }, "train": { "steps": 1, "batch": 4, "seq": 24 }'
submit "$short" || fail "$(cat said.txt)"
job=$(text_field job <said.txt)
job_wait
[ "$("$gradmill" data show short --dir site --json | number_field steps)" = 1 ] || fail "the site took no step"
! grep 'can use' site.log || fail "the site skipped conversations"
say "ok: a built-in template in the job is the remedy"
