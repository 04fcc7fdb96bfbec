#!/bin/sh
# Fine-tunes a model in the Hugging Face format on conversations, which must give the same weights
# locally and through a broker. The result is again in that format, with its tokenizer, and in a
# dtype that loses no precision.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

# Make the folder of a tiny base model with a chat template.
base=$dir/base
mkdir "$base"
cp "$here/../foundations/text/gpt2.json" "$base/tokenizer.json"
cat >"$base/tokenizer_config.json" <<'END'
{"eos_token": "<|im_end|>", "chat_template": "{% for message in messages %}{% if loop.first and messages[0]['role'] != 'system' %}{{ '<|im_start|>system\nYou are a helpful assistant<|im_end|>\n' }}{% endif %}{{'<|im_start|>' + message['role'] + '\n' + message['content'] + '<|im_end|>' + '\n'}}{% endfor %}{% if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"}
END
job_write first 1 1 0
sed 's/"vocab_size": 256/"vocab_size": 379, "torch_dtype": "bfloat16"/; s/"n_positions": 16/"n_positions": 256/' \
    "$dir/config.json" >"$base/config.json"
sed -i 's,"config.json","base/config.json",' "$dir/first.json"
"$gradmill" train "$dir/first.json" --out "$dir/made" --threads 1 --json >/dev/null || fail "no model to begin with"
mv "$dir/made/model.safetensors" "$base/"

cat >"$dir/bot.json" <<END
{ "version": 1, "name": "bot", "model": { "base": "base" },
  "data": { "kind": "text", "path": "$here/../../examples/chat/chats.jsonl" },
  "train": { "steps": 12, "shards": 2, "optimizer": { "name": "adamw", "lr": 0.01 } } }
END
train_alone bot
"$gradmill" train "$dir/bot.json" --out "$dir/again" --threads 1 >/dev/null 2>"$dir/said.txt" || fail "training again"
grep -q '^text: 200 documents in 1 file, [0-9]* tokens, [0-9]* of them in the loss$' "$dir/said.txt" ||
    fail "it does not say what it read: $(cat "$dir/said.txt")"
grep -q '^samples: 200 of 256 tokens, 10 held out' "$dir/said.txt" || fail "nor the samples"
tail -n 1 "$dir/alone.json" | grep -o '"loss_[a-z]*":[0-9.]*' | cut -d: -f2 | awk 'NR == 1 { first = $1 }
    NR == 2 { exit !($1 < 0.9 * first) }' || fail "it did not learn: $(cat "$dir/alone.json")"

# `generate --chat` must build its prompt with the same chat template as the training, turn after
# turn.
prompt_of() { sed 's/.*"prompt_tokens":\[\([0-9,]*\)\].*/\1/'; }
written=$(printf '<|im_start|>system\nYou are a helpful assistant<|im_end|>\n<|im_start|>user\nHi<|im_end|>\n<|im_start|>assistant\n.')
"$gradmill" generate "$dir/alone-bot" --json --tokens 1 --prompt "${written%.}" | prompt_of >"$dir/want.txt"
"$gradmill" generate "$dir/alone-bot" --json --tokens 1 --chat --prompt Hi | prompt_of >"$dir/said.txt"
cmp "$dir/want.txt" "$dir/said.txt" || fail "a conversation is written otherwise"
printf 'Hi\n\nHo\n' | "$gradmill" generate "$dir/alone-bot" --json --tokens 9 --chat >"$dir/talk.txt"
[ "$(wc -l <"$dir/talk.txt")" = 2 ] || fail "not two answers: $(cat "$dir/talk.txt")"
tail -n 1 "$dir/talk.txt" | prompt_of | grep -q "^$(cat "$dir/want.txt")," || fail "it forgot the first question"

broker_start
worker_start house
worker_start a
job_submit bot
job_wait
same_params "a model that learns to talk"
for file in tokenizer.json tokenizer_config.json; do
    for folder in fetched alone-bot; do
        cmp "$base/$file" "$dir/$folder/$file" || fail "$folder/$file"
    done
done
cmp "$dir/fetched/config.json" "$dir/alone-bot/config.json" || fail "the configs differ"
grep -q '"torch_dtype": "float32"' "$dir/fetched/config.json" || fail "the config rounds the weights"
! grep -q gradmill_files "$dir/fetched/config.json" || fail "the config holds the other files"

# `fetch --half` writes the same weights in bfloat16, at half the size.
[ "$(ask fetch "$job" --out "$dir/half" --half --json | text_field params)" = "$alone" ] || fail "--half"
[ $((2 * $(wc -c <"$dir/half/model.safetensors"))) -lt $(($(wc -c <"$dir/fetched/model.safetensors") + 9000)) ] ||
    fail "half is not half"
grep -q '"torch_dtype": "bfloat16"' "$dir/half/config.json" || fail "the config does not say bfloat16"
"$gradmill" generate "$dir/half" --chat --prompt Hi --tokens 3 >/dev/null || fail "it cannot be read again"

# Padding fills most of the backward pass with zeros, which must not make audits suspect an honest
# worker.
for name in a house broker; do
    finish TERM $name
done
rm -rf "$dir/broker" "$dir/fetched"
broker_start --segments always --segment-time 100ms
worker_start house --no-segments
worker_start a
sed -i 's/"steps": 12/"steps": 30/; s/"name": "bot",/& "verify": { "replay": 0, "replicate": 0 },/' "$dir/bot.json"
job_submit bot
job_wait
ask verify "$job" --json >"$dir/report.json" || fail "no report"
{ [ "$(number_field segment_audits <"$dir/report.json")" -ge 4 ] &&
    [ "$(number_field segment_unreplayed <"$dir/report.json")" -eq 0 ]; } ||
    fail "audits of padded conversations asked for a replay: $(cat "$dir/report.json")"
say "ok: padded conversations pass their audits in segments"
