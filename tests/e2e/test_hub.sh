#!/bin/sh
# A broker and its workers fetch a published base model from their own Hugging Face Hub (the fake in
# tests/cli/hub_server.py), and fall back on the buyer's upload. The weights must match those of
# local training.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
# shellcheck source=tests/e2e/hub.sh
. "$(dirname "$0")/hub.sh"

text_make | head -n 30 >"$dir/text.txt"
for seed in 1 2 3 4 5 6 7 8; do base_train base$seed $seed; done
base_bytes=$(wc -c <"$dir/base1/model.safetensors")
HF_HOME=$dir/empty broker_start --http 127.0.0.1:0 --hub "$hub"
house_start --hub "$hub"

publish good/one base1
for quantize in '' nf4; do
    run good/one "$quantize" 'the broker has good/one from the Hub'
    is_small $came
    is_small $went
done
[ "$(downloads)" -eq 4 ] || fail "the Hub sent $(downloads) files for two forms at two machines"
[ -z "$(find "$dir/house/hub" "$dir/broker/hub/files" -type f 2>/dev/null)" ] || fail "the downloads stay on the disk"
traffic=$("$gradmill" top --dir "$dir/house" --json | number_field down_bytes)
[ "$traffic" -ge $((2 * base_bytes)) ] || fail "the downloads are not counted as traffic: $traffic"

mv "$dir/requester.key" "$dir/first.key"
rm "$dir/requester.key.pub"
key_make requester
house_start
run good/one '' 'the broker has good/one from the Hub'
[ "$(downloads)" -eq 4 ] || fail "another buyer made the broker fetch again, or a worker without --hub fetched"
is_small $came
is_whole $went

house_start --hub "$hub"
publish gated/two base2
run gated/two '' 'uploads the base gated/two .*gated or private'
is_whole $came
is_whole $went

# The broker now has the blobs of the private base2. Another buyer must not get to use them by
# claiming that they belong to a public model.
rm "$dir/requester.key.pub"
mv "$dir/first.key" "$dir/requester.key"
publish good/decoy base2 base1
run good/decoy '' "uploads the base good/decoy .*has other bytes than the job's"

publish liar/three base3
run liar/three '' 'uploads the base liar/three .* says: the download does not match its hash'
is_whole $came

# Here only the worker's Hub serves the wrong weights, so the worker falls back on the broker.
publish good/six base6
cp "$dir/base1/model.safetensors" "$dir/buyers/good/six"
house_start --hub "$buyers_hub"
run good/six '' 'the broker has good/six from the Hub'
is_whole $went
grep -q 'comes from the broker, and not from the Hub: .*other bytes' "$dir/house.log" || fail "the worker does not say why"

house_start --hub "$hub"
asked=$(wc -l <"$dir/owners/log")
publish good/four base4
run good/four '' 'uploads the base good/four .*restricted' --workers "$(key_hex house)"
[ "$(wc -l <"$dir/owners/log")" -eq "$asked" ] || fail "the Hub has heard of a restricted job"

house_start --hub "$hub" --disk 5MiB
publish good/five base5
asked=$(downloads)
run good/five '' 'the broker has good/five from the Hub'
grep -q 'the disk or --disk does not leave' "$dir/house.log" || fail "the worker does not name its disk"
[ "$(downloads)" -eq $((asked + 1)) ] || fail "a worker without room has downloaded"

# A slow download shows in `gradmill top`, and does not delay a worker that is told to exit.
publish good/seven base7
house_start --hub "$hub" --max-download 256kbit
sed -i 's,good/five,good/seven,' "$dir/lora.json"
job=$(ask submit "$dir/lora.json" --json 2>/dev/null | text_field job)
shows_download() { "$gradmill" top --dir "$dir/house" --json | grep -q 'gets the base from the Hub: .* of '; }
until_true shows_download
has_begun() { [ -n "$(find "$1" -name '*.incomplete' -size +63k)" ]; }
until_true has_begun "$dir/house/hub"
finish TERM house
grep -q 'its worker gave it back' "$dir/broker.log" || fail "the worker has finished its download first"
HF_HOME=$dir/empty worker_start house --hub "$hub"
job_wait
resumed() { grep '^store GET' "$dir/owners/log" | tail -n 1 | grep -q 'bytes=[1-9]'; }
resumed || fail "the worker began its download anew: $(tail -n 1 "$dir/owners/log")"

# A buyer who resubmits a corrected job need not wait for the first job's base model to download.
finish TERM house
finish TERM broker
HF_HOME=$dir/empty broker_start --http 127.0.0.1:0 --hub "$hub" --max-download 256kbit
publish good/eight base8
sed -i 's,good/seven,good/eight,' "$dir/lora.json"
set -- submit "$dir/lora.json" --broker "$address" --broker-key "$dir/broker.key.pub" --key "$dir/requester.key"
start wrong "$@"
until_true has_begun "$dir/broker/hub"
finish KILL wrong
start right "$@" --set model.quantize=nf4
fetches_twice() { [ "$(grep -c 'fetches good/eight' "$dir/broker.log")" -eq 2 ]; }
until_true fetches_twice
[ "$(grep -c 'waits for the broker' "$dir/right.log")" -le 1 ] || fail "it was told again and again to wait"

# Neither another download nor a restart of the broker may discard the partial download.
finish KILL right
finish KILL broker
HF_HOME=$dir/empty broker_start --http 127.0.0.1:0 --hub "$hub"
ask submit "$dir/lora.json" >/dev/null 2>&1 || fail "the job is refused after the restart"
resumed || fail "the broker began its download anew: $(tail -n 1 "$dir/owners/log")"

! grep -q Bearer "$dir/owners/log" || fail "a token was sent"
say "ok: only the configured Hub is asked, and without a token"
