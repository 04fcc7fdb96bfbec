#!/bin/sh
# Follows docs/guides/fine-tune-a-model.md and then buy-training.md, with a tiny Llama served under the published
# model's name. The first page's Python block runs too if GM_PYTHON names an interpreter that has PEFT.
command -v python3 >/dev/null || exit 77
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh
reader_open "$1"

base=$dir/hub/HuggingFaceTB/SmolLM2-135M-Instruct
mkdir -p "$base"
cp "$sources/tests/foundations/text/gpt2.json" "$base/tokenizer.json"
cat >"$base/tokenizer_config.json" <<'END'
{"eos_token": "<|im_end|>", "chat_template": "{% for message in messages %}{% if loop.first and messages[0]['role'] != 'system' %}{{ '<|im_start|>system\nYou are a helpful assistant<|im_end|>\n' }}{% endif %}{{'<|im_start|>' + message['role'] + '\n' + message['content'] + '<|im_end|>' + '\n'}}{% endfor %}{% if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"}
END
job_write first 1 1 0
cat >"$dir/config.json" <<'END'
{ "model_type": "llama", "vocab_size": 379, "max_position_embeddings": 512, "hidden_size": 16,
  "intermediate_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "initializer_range": 0.2 }
END
train_alone first
cp "$dir/alone-first/config.json" "$dir/alone-first/model.safetensors" "$base/"

python3 "$sources/tests/cli/hub_server.py" "$dir/hub" >"$dir/hub.txt" &
until_true test -s "$dir/hub.txt"
unset HF_HUB_CACHE HUGGINGFACE_HUB_CACHE HF_HUB_OFFLINE HF_TOKEN HF_TOKEN_PATH
HF_ENDPOINT=http://127.0.0.1:$(cat "$dir/hub.txt")
export HF_ENDPOINT HF_HOME="$dir/cache" no_proxy=127.0.0.1 GRADMILL_THREADS=1
ln -s "$sources/examples" examples

provider_offered() { gradmill offers --json | grep -q .; }

reader_follow fine-tune-a-model.md -e 's/^gradmill init Hugging.*/& --set train.steps=24/'
reader_saw '^The result is better than its base'
first_page=$page

# shellcheck disable=SC2016 # the reader's shell expands it
# The tiny model needs a higher price for a task's pay to show.
reader_follow buy-training.md -e "s,tcp://127.0.0.1:7700,$address," \
    -e "s,--hub https://huggingface.co,--hub $HF_ENDPOINT," \
    -e 's/--price 0.02/--price 1000/' -e '/^gradmill submit/i until_true provider_offered' \
    -e '/^kill /i for name in one two; do gradmill account --key $name.key --json | sed -n 1p; done >providers.json'

grep -q '"earned":"[0.]*[1-9]' providers.json || fail "no provider earned anything"
reader_saw 'keys  *\(Two keys signed the same result for\|Trusted workers computed or repeated\) .* 24 steps'
reader_saw '2 right, 0 wrong'
for adapter in keeper keeper-bf16; do
    [ -s $adapter/loss.svg ] || fail "$adapter has no plot"
    sed -n 's/.*"\(loss_\)\{0,1\}validation":\([0-9.]*\).*/\2/p' $adapter/log.jsonl |
        awk 'NR == 1 { first = $1 } { last = $1 } END { exit !(last < first) }' || fail "$adapter learned nothing"
done
! cmp -s keeper/adapter_model.safetensors keeper-bf16/adapter_model.safetensors || fail "bf16 was not used"

if [ -z "${GM_PYTHON:-}" ]; then
    say "the Python block was not run: GM_PYTHON is not set"
    exit 0
fi
{
    awk '/^```/ { inside = $0 == "```python"; next } inside' "$first_page"
    echo 'assert any(p.any() for name, p in model.named_parameters() if "lora_B" in name)'
} | HF_HUB_OFFLINE=1 "$GM_PYTHON" - || fail "PEFT did not load the trained adapter"
