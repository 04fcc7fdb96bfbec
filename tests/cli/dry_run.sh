#!/bin/sh
# Tests `train --dry-run` and the refusal of a job that does not fit in memory. Under every limit
# that a dry run accepts, the job must run and give the same hash. Every remedy that a refusal
# suggests must make the job fit. With "all" as the second argument, more jobs and limits are tried.
# GM_SEED changes the random limits.
# shellcheck disable=SC1091,SC2154,SC2086,SC2013 # what lib.sh sets; words are split on purpose
set -eu
. tests/cli/lib.sh
trials=${2:-few}
seed=${GM_SEED:-1}
seq 1 9000 >text.txt

llama() { # HIDDEN INTERMEDIATE LAYERS HEADS KEY-HEADS VOCABULARY
    echo "{\"model_type\": \"llama\", \"hidden_size\": $1, \"intermediate_size\": $2,
      \"num_hidden_layers\": $3, \"num_attention_heads\": $4, \"num_key_value_heads\": $5,
      \"vocab_size\": $6, \"max_position_embeddings\": 8192, \"tie_word_embeddings\": false,
      \"torch_dtype\": \"bfloat16\"}"
}

job() { # NAME MODEL-AND-ADAPTER TRAIN [DATA]
    echo "{\"version\": 1, \"name\": \"$1\", $2, \"train\": {\"steps\": 2, $3,
      \"optimizer\": {\"name\": \"adamw\", \"lr\": 0.01}},
      \"data\": {${4:-\"kind\": \"bytes\", \"path\": \"text.txt\"}, \"validation\": 0.1}}" >"$1.json"
}

dry() { "$gradmill" train "$@" --dry-run --json --threads 1 >dry.txt 2>said.txt; }

# sweep JOB COUNT [OPTIONS]: trains the job at its minimum memory, at its unconstrained peak, and at
# COUNT random limits between them.
sweep() {
    name=$1 count=$2
    shift 2
    rm -rf out
    hash=$(params "$name.json" out --threads 1)
    dry "$name.json" "$@" || fail "$name: $(cat said.txt)"
    [ "$(json recompute_share dry.txt)" = 0 ] || fail "$name recomputes without a limit"
    least=$(json least_bytes dry.txt) most=$(json peak_bytes dry.txt)
    ! dry "$name.json" --memory $((least * 99 / 100)) "$@" || fail "$name fits below its least memory"
    for limit in $(awk -v low="$least" -v high="$most" -v count="$count" -v seed="$seed" 'BEGIN {
        srand(seed); print low; for (i = 0; i < count; i++) printf "%d\n", low + (high - low) * rand() ^ 2 }'); do
        dry "$name.json" --memory "$limit" "$@" || fail "$name, $limit bytes $*: $(cat said.txt)"
        [ "$(json peak_bytes dry.txt)" -le "$limit" ] || fail "$name, $limit bytes: $(cat dry.txt)"
        rm -rf out
        [ "$(params "$name.json" out --threads 1 --memory "$limit" "$@")" = "$hash" ] ||
            fail "$name, $limit bytes $*: not the same hash (GM_SEED=$seed)"
    done
    echo "ok: $name $*: from $least to $most bytes"
}

# remedies_hold JOB OPTIONS: checks that the job is refused, and fits with each change that the
# refusal suggests.
remedies_hold() {
    name=$1
    shift
    rm -rf out
    expect '[1-9]*' 'the job does not fit' train "$name.json" --out out --threads 1 --json "$@"
    cp said.txt refusal.txt
    tr ';' '\n' <refusal.txt | grep 'with [-"]' >remedies.txt
    while read -r remedy; do
        cp "$name.json" changed.json
        for field in shards seq eval_batches; do
            value=$(echo "$remedy" | sed -n "s/.*\"$field\": \([0-9]*\).*/\1/p")
            [ -z "$value" ] || sed -i "s/\"$field\": [0-9]*/\"$field\": $value/" changed.json
        done
        case $remedy in *quantize*) sed -i 's/"base":/"quantize": "nf4", &/' changed.json ;; esac
        options=$(echo "$remedy" | grep -o -e '--[a-z-]*memory [0-9]*[KM]iB' || true)
        case $options in --memory*) ;; *) options="$* $options" ;; esac
        dry changed.json $options || fail "$name does not fit $remedy: $(cat said.txt)"
    done <remedies.txt
}

refusal_names() {
    for remedy; do
        grep -q -e "$remedy" refusal.txt || fail "no $remedy in: $(cat refusal.txt)"
    done
}

llama 64 128 4 2 1 256 >llama.config
job llama '"model": {"config": "llama.config"}' '"batch": 2, "seq": 64, "shards": 1, "eval_batches": 1'
"$gradmill" train llama.json --out base --half --json >/dev/null
job lora '"model": {"base": "base"}, "adapter": {"rank": 4}' \
    '"batch": 6, "seq": 64, "shards": 3, "eval_batches": 1'

# A dry run prints its estimates, and writes no file.
expect 0 '^tokens  *768, 64 in a sample' train lora.json --dry-run --out never --memory 900GiB
[ ! -e never ] || fail "a dry run made its --out"
dry lora.json
[ "$(json steps dry.txt) $(json tokens dry.txt)" = "2 768" ] || fail "$(cat dry.txt)"
cp dry.txt with_weights.txt
dry lora.json --memory "$(json least_bytes dry.txt)"
awk -v share="$(json recompute_share dry.txt)" 'BEGIN { exit !(share > 0.1 && share <= 0.35) }' ||
    fail "the share that is recomputed: $(cat dry.txt)"

# The printed minimum memory can be passed to --memory as it is, and a quantized base counts at its
# stored size.
least=$("$gradmill" train lora.json --dry-run --threads 1 2>/dev/null | sed -n 's/.* runs in is //p')
dry lora.json --memory "$least" || fail "the job does not fit its least memory, $least"
sed 's/"base":/"quantize": "nf4", &/' lora.json >nf4.json
dry nf4.json
[ "$(json peak_bytes dry.txt)" -lt "$(json peak_bytes with_weights.txt)" ] || fail "NF4: $(cat dry.txt)"

# A dry run needs only the config of a model in the Hugging Face cache.
export HF_HUB_CACHE="$folder/hub"
commit=0123456789012345678901234567890123456789
mkdir -p hub/models--a--b/refs "hub/models--a--b/snapshots/$commit"
printf %s $commit >hub/models--a--b/refs/main
cp base/config.json "hub/models--a--b/snapshots/$commit"
sed 's,"base": "base","base": "a/b",' lora.json >hub.json
dry hub.json || fail "a model without weights: $(cat said.txt)"
cmp dry.txt with_weights.txt || fail "other figures without the weights"
expect '[1-9]*' 'gradmill pull a/b' train hub.json --out out

# A job that does not fit is refused for that reason, before its missing weights are noticed.
least=$(json least_bytes dry.txt)
remedies_hold hub --memory $((least * 97 / 100))
refusal_names '--memory' '"shards": 6' '"seq"' '"quantize"' '--host-memory'

sweep lora 2
sweep lora 2 --host-memory 64MiB
[ "$trials" = all ] || exit 0

echo '{"model_type": "gpt2", "n_layer": 3, "n_head": 2, "n_embd": 32, "n_positions": 64,
  "vocab_size": 1000, "resid_pdrop": 0, "embd_pdrop": 0, "attn_pdrop": 0}' >gpt2.config
job gpt2 '"model": {"config": "gpt2.config"}' '"batch": 40, "seq": 32, "shards": 20'
job tuned '"model": {"base": "base"}' '"batch": 8, "seq": 16, "shards": 8'
job qlora '"model": {"base": "base", "quantize": "nf4"}, "adapter": {"rank": 32}' \
    '"batch": 10, "seq": 48, "shards": 10, "eval_batches": 16'
for name in llama gpt2 tuned lora qlora; do
    sweep $name 6
    sweep $name 4 --host-memory 64MiB
    sweep $name 2 --host-memory 150KiB
done

mkdir mlp convnet
python3 "$sources/examples/make_arrays.py" .
for family in mlp convnet; do
    cp "$sources/examples/$family/config.json" "$family.config"
    job $family "\"model\": {\"config\": \"$family.config\"}" '"batch": 64, "shards": 2' \
        "\"kind\": \"arrays\", \"x\": \"$family/x.npy\", \"y\": \"$family/y.npy\""
    sweep $family 6
done

# For a model with the shape of Llama 3.1 8B, no single remedy is enough.
mkdir large
llama 4096 14336 32 32 8 128256 >large/config.json
head -c 400000 /dev/zero >tokens.bin
job large '"model": {"base": "large"}, "adapter": {"rank": 16}' \
    '"batch": 2, "seq": 2048, "shards": 1, "eval_batches": 4' '"kind": "tokens", "path": "tokens.bin"'
remedies_hold large --memory 8GiB
refusal_names '--host-memory'
remedies_hold large --memory 3GiB
refusal_names ' and '
sed -i 's/"batch": 2,/"batch": 8,/; s/"eval_batches": 4/"eval_batches": 1/' large.json
remedies_hold large --memory 12GiB
refusal_names '"shards": [0-9]* and "quantize"'
