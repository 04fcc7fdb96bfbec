#!/bin/sh
# Checks that a base model is never transferred needlessly: not for a job that is then refused, not
# with a saved job, and not to a new worker while one that has it is idle.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/e2e/hub.sh
. "$(dirname "$0")/hub.sh"

broker_anew() {
    [ ! -f "$dir/broker.pid" ] || finish TERM broker
    rm -rf "$dir/broker"
    broker_start --http 127.0.0.1:0 "$@"
}
refused() { # SAID [OPTIONS]
    said=$1 asked=$(wc -l <"$dir/owners/log")
    shift
    ! ask submit "$dir/lora.json" "$@" >/dev/null 2>"$dir/submit.log" || fail "the job was not refused: $said"
    grep -q "$said" "$dir/submit.log" || fail "submit does not say: $said"
    [ "$(moved in)" -eq 0 ] || fail "$(moved in) bytes were uploaded before: $said"
    [ "$(wc -l <"$dir/owners/log")" -eq "$asked" ] || fail "the Hub was asked before: $said"
}
# Writes a tokenizer that is as large as the weights, and contains characters that JSON must escape.
tokenizer_write() { # FOLDER WORD
    awk -v word="$2" 'BEGIN { printf "{\"words\": ["
        for (i = 0; i < 150000; i++) printf "\"%s\\\"é/%d\",\n", word, i
        print "0]}" }' >"$1/tokenizer.json"
}

text_make | head -n 30 >"$dir/text.txt"
base_train base1 1
base_train base2 2
base_bytes=$(wc -c <"$dir/base1/model.safetensors")
mkdir -p "$dir/buyers/good/one" "$dir/owners/good/one" "$dir/buyers/good/other" "$dir/owners/good/other"
for folder in buyers/good/one owners/good/one buyers/good/other; do tokenizer_write "$dir/$folder" same; done
tokenizer_write "$dir/owners/good/other" else
publish good/one base1
publish good/other base2
broker_anew --hub "$hub"
house_start --hub "$hub"
run good/one '' 'the broker has good/one from the Hub'
is_small "$came"
cmp "$dir/fetched/tokenizer.json" "$dir/buyers/good/one/tokenizer.json" || fail "the result has another tokenizer"
run good/other '' 'the broker has good/other from the Hub'
[ "$came" -ge "$(wc -c <"$dir/buyers/good/other/tokenizer.json")" ] || fail "a tokenizer that the Hub lacks was not uploaded"
cmp "$dir/fetched/tokenizer.json" "$dir/buyers/good/other/tokenizer.json" || fail "the result has the Hub's tokenizer"

sed -i 's,good/other,good/one,; s/"steps": 2/"steps": 60/' "$dir/lora.json"
rm -rf "$dir/alone-lora" "$dir/fetched"
train_alone lora
job_submit lora
until_true job_at 2
finish TERM house
went=$(moved out)
ask fetch "$job" --state --out "$dir/state" >/dev/null || fail "the job was not saved"
story="a saved state"
is_small $(($(moved out) - went - $(wc -c <"$dir/buyers/good/one/tokenizer.json") * 3 / 2))
broker_anew --hub "$hub"
job=$(ask submit --state "$dir/state" --json | text_field job)
[ "$(moved in)" -lt $((base_bytes / 2)) ] || fail "$(moved in) bytes came with a state, which has the optimizer's too"
house_start --hub "$hub"
job_wait
[ "$(moved out)" -lt $((base_bytes / 2)) ] || fail "$(moved out) bytes went to a worker with a Hub"
same_params "a saved state"

finish TERM house
broker_anew --hub "$hub" --price 1
refused 'are available, not .* to get credits' --budget 5
broker_anew --hub "$hub" --disk 2MB
refused 'has to raise --disk'
broker_anew --disk 1MB
job_write roomy 2 1 0
sed -i 's/"n_embd": [0-9]*, "n_layer": [0-9]*/"n_embd": 64, "n_layer": 1/' "$dir/config.json"
ask submit "$dir/roomy.json" 2>&1 | grep -q 'training states need' || fail "no warning that the states do not fit"

# A worker with a traffic cap declines each of two jobs once, and the operator sees why.
export spot_checks=yes
segments=always
broker_anew
house_start --no-segments
for seed in 1 2; do ask submit "$dir/lora.json" --set train.seed=$seed >/dev/null 2>&1; done
worker_start capped --max-traffic 15MB
is_listed() { operate status | grep -q 'traffic cap does not leave what a task needs'; }
until_true is_listed
[ "$(grep -c 'needed for job' "$dir/capped.log")" -le 2 ] || fail "the capped worker declines in a loop"
finish TERM capped
finish TERM house
segments=never

# This broker has no Hub, so only the buyer can tell whether the base model is public.
broker_anew
house_start --hub "$hub"
publish gated/two base2
asked=$(wc -l <"$dir/owners/log")
sed -i 's,good/one,gated/two,; s/"steps": 60/"steps": 2/' "$dir/lora.json"
job_submit lora
job_wait
[ "$(wc -l <"$dir/owners/log")" -eq "$asked" ] || fail "a worker has told its Hub the name of a private base"
! grep -q Bearer "$dir/buyers/log" || fail "the buyer asked with its token"
sed -i 's,gated/two,good/one,' "$dir/lora.json"
job_submit lora
job_wait
grep -q 'fetches good/one' "$dir/house.log" || fail "a worker does not use its Hub behind a broker without one"

# At 80 Mbit/s, downloading this base model takes longer than the whole job.
job_write first 1 1 0
sed -i 's/"n_embd": 16, "n_layer": 1/"n_embd": 512, "n_layer": 12/' "$dir/config.json"
"$gradmill" train "$dir/first.json" --out "$dir/large" --half --threads 1 --json >/dev/null || fail "no large base"
sed -i 's,good/one,large,' "$dir/lora.json"
segments=always
finish TERM house
broker_anew
house_start
job_submit lora
job_wait
worker_start newcomer --json
until_true worker_ready newcomer
job=$(ask submit "$dir/lora.json" --set train.seed=5 --json | text_field job)
job_wait
[ "$(du -sk "$dir/newcomer" | cut -f1)" -lt 5000 ] || fail "a new worker fetched the base while its holder was idle"
say "ok: no base has travelled in vain"
