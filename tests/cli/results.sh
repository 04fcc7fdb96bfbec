#!/bin/sh
# Tests the files of a training result, adapters on the embeddings and the head, `merge`, --base and
# the model card. Usage: results.sh GRADMILL
set -eu
. tests/cli/lib.sh

# base_make DIR TIED VOCAB SEED: a small Llama that ends a text with <|end|>, and has no template.
base_make() {
    cat >llama.json <<END
{"model_type": "llama", "vocab_size": $3, "hidden_size": 32, "intermediate_size": 32,
 "num_hidden_layers": 1, "num_attention_heads": 2, "max_position_embeddings": 64,
 "initializer_range": 0.2, "eos_token_id": 376, "pad_token_id": 376, "tie_word_embeddings": $2}
END
    cat >start.json <<END
{"version": 1, "name": "base", "model": {"config": "llama.json", "init_seed": $4},
 "data": {"kind": "bytes", "path": "text.txt", "validation": 0},
 "train": {"steps": 1, "batch": 1, "seq": 8, "optimizer": {"name": "adamw", "lr": 0.01}}}
END
    params start.json "$1" --threads 1 >/dev/null
    cp "$sources/tests/foundations/text/gpt2.json" "$1/tokenizer.json"
    echo '{"eos_token": "<|end|>"}' >"$1/tokenizer_config.json"
}
# tune DIR MODEL FIELDS STEPS [OPTION...]: trains on chats.jsonl; the hash is in $hash.
tune() {
    cat >"$1.json" <<END
{"version": 1, "name": "tuned", "model": {$2}, $3 "chat_template": "chat.jinja",
 "data": {"kind": "text", "path": "chats.jsonl", "validation": 0},
 "train": {"steps": $4, "seq": 40, "optimizer": {"name": "adamw", "lr": 0.03}}}
END
    out=$1
    shift 4
    hash=$(params "$out.json" "$out" --threads 1 "$@")
}
# Prints the six tokens that a model generates greedily after a fixed prompt.
tokens() {
    "$gradmill" generate "$@" --prompt-tokens 377,5,6 --tokens 6 --temperature 0 --threads 1 --json
}
has() {
    grep -aq -e "$2" "$1" || fail "$1 lacks $2"
}

seq 1 300 >text.txt
base_make tied true 379 1
base_make untied false 379 1
base_make other true 379 2
base_make short true 377 1
printf '%s\n' '---' 'license: apache-2.0' '---' 'Mine.' >tied/README.md
cat >chat.jinja <<'END'
{%- for m in messages %}{{ '<|im_start|>' + m.role + '\n' + m.content + '<|im_end|>\n' }}{% endfor %}
{%- if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}
END
echo '{"messages": [{"role": "user", "content": "Lit?"}, {"role": "assistant", "content": "Yes."}]}' | sed p >chats.jsonl

# Each kind of adapter must start with its base's loss, learn, and give the same output after a
# merge or when training continues from it.
tune plain '"base": "tied"' '"adapter": {"rank": 2},' 1
tied_loss=$(json loss_first trained.txt)
tune plain-untied '"base": "untied"' '"adapter": {"rank": 2},' 1
untied_loss=$(json loss_first trained.txt)
ends='["embed_tokens", "lm_head"]'
number=0
while read -r base stays adapter; do
    name=a$((number += 1))
    tune $name "\"base\": \"$base\"" "\"adapter\": {\"rank\": 2, $adapter}," 3
    [ "$base" = tied ] && first=$tied_loss || first=$untied_loss
    [ "$(json loss_first trained.txt)" = "$first" ] || fail "$adapter: does not start as its base"
    has $name/adapter_model.safetensors 'model\.lm_head\.'
    before=$(cat $name/*.* | cksum)
    expect 0 "$name-merged/model.safetensors" merge $name --out $name-merged
    [ "$(cat $name/*.* | cksum)" = "$before" ] || fail "merge changed the adapter"
    has $name-merged/config.json "\"tie_word_embeddings\": $stays"
    [ "$(tokens $name)" = "$(tokens $name-merged)" ] || fail "$adapter: merged, it says something else"
    [ "$(tokens $name)" != "$(tokens "$base")" ] || fail "$adapter: learned nothing"
    tune $name-on "\"base\": \"$base\"" "\"adapter\": {\"from\": \"$name\"}," 1
    cmp $name/adapter_config.json $name-on/adapter_config.json || fail "$adapter: goes on as another"
    went_on=$(json loss_first trained.txt)
    tune $name-whole "\"base\": \"$name-merged\"" '' 1
    awk "BEGIN { d = $went_on - $(json loss_first trained.txt); exit d * d > 1e-8 }" ||
        fail "$adapter: merged, it has another loss"
done <<END
tied false "modules": $ends
tied true "modules": ["lm_head"], "ensure_weight_tying": true
tied false "modules_to_save": $ends
tied true "modules_to_save": $ends, "ensure_weight_tying": true
untied false "modules": $ends, "modules_to_save": ["lm_head", "norm"]
END

# LFM2 ties the embedding and the head with its own config field, and a merge must still keep a
# separately trained head.
sed 's/"llama"/"lfm2", "num_key_value_heads": 1, "tie_embedding": true/; s/377/379/' llama.json >lfm2.json
params start.json lfm2 --set model.config=lfm2.json --threads 1 >/dev/null
cp tied/tokenizer*.json lfm2
tune apart '"base": "lfm2"' "\"adapter\": {\"modules_to_save\": $ends}," 3
expect 0 model merge apart --out apart-merged
has apart-merged/model.safetensors 'lm_head\.weight'
[ "$(tokens apart)" = "$(tokens apart-merged)" ] || fail "merged, LFM2 says something else"

# Merging afterwards gives the files of `train --merge`, over a quantized base and in bf16 as well.
fields="\"precision\": \"bf16\", \"adapter\": {\"modules\": [\"q_proj\", \"embed_tokens\"], \"modules_to_save\": [\"lm_head\"]},"
tune q '"base": "tied", "quantize": "q8"' "$fields" 2
tune q-whole '"base": "tied", "quantize": "q8"' "$fields" 2 --merge --half
expect 0 model merge q --out q-merged --half
for file in q-merged/*; do
    [ "$file" = q-merged/README.md ] || [ "$file" = q-merged/provenance.json ] ||
        cmp "$file" "q-whole/${file#*/}" || fail "$file differs"
done
[ ! -e q-whole/adapter_config.json ] || fail "--merge left the adapter"
[ "$(tokens q)" = "$(tokens q-merged)" ] || fail "the quantized base says something else"

refused() { # CODE PATTERN MODEL ADAPTER
    sed "s/\"base\": \"tied\"/$3/; s/\"rank\": 2/$4/" plain.json >refused.json
    expect "$1" "$2" train refused.json --out refused
}
refused 3 'modules_to_save.*"head": the model has no such layer' '&' '"modules_to_save": ["head"]'
refused 3 'leaves no layer' '&' '"modules": ["lm_head"], "modules_to_save": ["lm_head"]'
refused 3 'q_proj is quantized' '&, "quantize": "q8"' '"modules_to_save": ["q_proj"]'
refused 3 'has 379 tokens.*377.*resize_token_embeddings' '"base": "short"' '&'
expect 3 'has 379 tokens, its base 377.*resize_token_embeddings(379)' merge a3 --out none --base short
expect 2 'holds no adapter' merge tied --out none
expect '[1-9]' 'exists already' merge a1 --out a1
expect '[1-9]' 'exists already' merge a1 --out tied

# The job's chat template and end-of-turn token are saved with the result, and survive a merge.
echo '{"eos_token": "<|end|>", "chat_template": "no"}' >tied/tokenizer_config.json
tune chat '"base": "tied"' "\"adapter\": {\"modules_to_save\": $ends}," 25
expect 0 model merge chat --out chat-merged
for result in chat chat-merged; do
    cmp chat.jinja $result/chat_template.jinja || fail "$result has not the job's template"
    ! grep -q '"chat_template"' $result/tokenizer_config.json || fail "$result has the base's template"
    tr -d ' \n' <$result/generation_config.json >stops.txt
    has stops.txt '"eos_token_id":\[376,378\]'
    expect 0 '^Yes\.$' generate $result --chat --prompt 'Lit?' --temperature 0 --threads 1
done

# The model card has the weights' hash and a job that reproduces them, but no path of this machine.
for result in chat chat-merged; do
    has $result/README.md "$hash"
    has $result/README.md '^license: "apache-2.0"$'
done
has chat/README.md '^library_name: peft$'
has chat-merged/README.md '^library_name: transformers$'
wanted=$hash
sed -n '/^{$/,/^}$/p' chat/README.md >again.json
[ "$(params again.json again --threads 1)" = "$wanted" ] || fail "the card's job gives other weights"
cmp chat/README.md again/README.md || fail "the card's job has another card"
odd=$(printf 'a\140<b>: #c')
cp -r tied "$odd"
tune absolute "\"base\": \"$folder/$odd\"" '"adapter": {},' 1
expect 0 model merge absolute --out absolute-merged
! grep -F "$folder" absolute/README.md absolute-merged/README.md || fail "the card names a path"
has absolute/README.md 'the local folder .a??b?? ?c.$'

# A model card that Gradmill generated is replaced, but one that the user edited or wrote is kept.
mkdir ours edited
cp chat/README.md ours
sed 's/^## Training/## My training/' chat/README.md | tee edited.md >edited/README.md
params plain.json ours --threads 1 >/dev/null
params plain.json edited --threads 1 >/dev/null
has ours/README.md 'Steps: 1 of 1'
cmp edited.md edited/README.md || fail "the user's README.md was overwritten"

# --base locates a base model that has moved, and a different model there is detected.
wanted=$(tokens a1)
mv tied moved
expect 4 'tied.*--base' generate a1 --prompt-tokens 1
expect 4 'tied.*--base' merge a1 --out none
[ "$(tokens a1 --base moved 2>&1)" = "$wanted" ] || fail "--base gives other tokens, or a warning"
expect 0 model merge a1 --out moved-merged --base moved
cmp moved-merged/model.safetensors a1-merged/model.safetensors || fail "--base gives other weights"
expect 0 'warning: other has other weights' generate a1 --base other --prompt-tokens 1 --tokens 1
expect 0 'warning: other has other weights' merge a1 --base other --out other-merged
cp -r other tied
expect 3 'tied has other weights.*--base' generate a1 --prompt-tokens 1 --tokens 1
expect 3 'tied has other weights.*--base' merge a1 --out none
expect 0 'warning: tied has other weights' generate a1 --base tied --prompt-tokens 1 --tokens 1
cp -r a1 unmarked
rm unmarked/base_fingerprint.json
expect 0 . generate unmarked --prompt-tokens 1 --tokens 1
rm -r tied
expect 2 '--base: moved is not a folder with' generate moved --base other --prompt-tokens 1
[ ! -e none ] || fail "a refused merge made its folder"
