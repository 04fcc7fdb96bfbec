#!/bin/sh
# In every mode, a result from a broker must have the same provenance record as a local run, and a
# third party must be able to recompute it without the broker.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
stored=$(realpath "$(dirname "$0")/../stored")
market_open "$(realpath "$1")"
cd "$dir" || exit 1
export XDG_CACHE_HOME="$dir/cache" XDG_CONFIG_HOME="$dir/settings" GRADMILL_THREADS=1

ends() { # CODE TEXT COMMAND...
    wanted=$1 text=$2 code=0
    shift 2
    "$@" >said.txt 2>&1 || code=$?
    { [ $code -eq "$wanted" ] && grep -q -e "$text" said.txt; } || fail "$* ended with $code: $(cat said.txt)"
}
# These run gradmill with the broker configured: as the buyer, as the buyer on a second machine
# (`away`), and as a third party (`stranger`).
joined() { GRADMILL_BROKER=$address GRADMILL_BROKER_KEY=broker.key.pub GRADMILL_KEY=requester.key "$gradmill" "$@"; }
away() { (XDG_CACHE_HOME="$dir/away" && joined "$@"); }
stranger() { (XDG_CACHE_HOME="$dir/elsewhere" && joined "$@"); }
replays() { # FOLDER [INPUTS]
    folder=$1
    shift
    [ $# -gt 0 ] || set -- --data text.txt --input config=config.json
    ends 0 '^Reproduced' stranger verify "$folder" "$@" --replay all
    ! grep -q 'no report\|^job ' said.txt || fail "a stranger has asked the broker: $(cat said.txt)"
    say "ok: $folder replays, with $(grep -c '"root"' "$folder/provenance.json") states"
}
bought() { # FOLDER JOB-FILE [OPTIONS]
    out=$1
    shift
    ends 0 . ask submit "$@" --out "$out"
    grep -q '"root"' "$out/provenance.json" || fail "$out has no state"
}
has_job() { grep -q '"init_seed": 7' "$1/provenance.json" && grep -q 'replay all' "$1/README.md"; }

job_write job 24 2 0
broker_start --replay-first 1
worker_start house --no-segments
worker_start a
bought shards job.json --set train.seed=5 --set train.save_every=8
replays shards
job=$(sed -n 's/^job //p' shards/submission.txt)

# `fetch` finds the job file for the provenance in the folder of `submit --out`, in the cache, or by
# --job.
ends 0 . away fetch shards --step 8 --out by-folder
ends 0 . ask fetch "$job" --best --out by-cache
ends 0 . away fetch "$job" --out by-option --job job.json --set train.seed=5 --set train.save_every=8
for result in by-folder by-cache by-option; do
    has_job $result || fail "$result lacks the job"
    replays $result
done
ends 7 . away fetch "$job" --out refused --job job.json
[ ! -e refused/model.safetensors ] || fail "weights were fetched for another job file"
ends 0 'nobody can replay' away fetch "$job" --out bare
! has_job bare || fail "a job has come from nowhere"
ends 0 'training was not checked' stranger verify bare
ends 4 'no such folder' stranger verify "$job" --replay all
ends 3 'records no job' stranger verify bare --data text.txt --replay all

# `verify` asks the broker only about a job that this user has submitted or fetched, unless --broker
# is given.
ends 0 '"level":"files".*"audits":' joined verify shards --json
ends 0 '"level":"files".*"audits":' away verify bare --json
ends 0 '"audits":' stranger verify shards --json --broker "$address"
ends 0 '"level":"files"' stranger verify shards --json
! grep -q audits said.txt || fail "a stranger's folder has led to the broker"

ends 0 . ask submit job.json --out sweep --sweep train.seed=1,2
replays sweep/seed-2

# Banning one of its workers makes a finished job doubtful. The broker reports that, a later fetch
# records it, and recomputing the job resolves it.
worker_leave a
worker_start a --lie scaled
job_write second 1000 4 1.0
first=$job
job_submit second
until_true grep -q "key $(key_hex a) is banned" broker.log
ask cancel "$job" >/dev/null || fail "the second job was not cancelled"
ends 7 'weights are doubtful' joined verify shards
ends 7 'weights are doubtful' away verify bare
ends 0 'training was not checked' stranger verify shards
ends 7 doubtful ask fetch "$first" --out doubted
ends 0 . ask recheck "$first" --keep
ends 0 doubtful ask fetch "$first" --out doubted
ends 7 'when they were fetched' stranger verify doubted
replays doubted
ends 0 '^Reproduced' joined verify shards --data text.txt --input config=config.json --replay all
finish TERM a
worker_start b
ends 0 . ask recheck "$first" --wait
ends 0 . ask fetch "$first" --out rechecked
ends 0 'training was not checked' joined verify rechecked
replays rechecked

# Move a job to a broker that runs it in segments of consecutive steps.
job_write long 500 2 0
job_submit long
until_true job_at 3
workers_tell pause b house
ends 0 . ask fetch "$job" --state --out way
worker_leave b house
finish TERM broker
ends 0 'your broker gave no report' joined verify rechecked
ends 6 . joined verify rechecked --broker "$address"
rm -rf broker house
broker_start --segments always
worker_start house --no-segments
worker_start c
bought moved --state way
replays moved
bought segments job.json
replays segments
worker_start d
bought twins job.json --set verify.replicate=1
replays twins
grep -q 'Two keys' twins/README.md || fail "the card lacks the broker's report"
diloco_write rounds 8 2 4
bought diloco rounds.json
replays diloco

mkdir grpo
cp "$stored"/rollouts1/* grpo/
ends 0 . ask submit grpo/job.json --set objective.record=rollouts.jsonl --out rewarded
ends 0 . ask fetch rewarded --out rewarded
grep -q '"root"' rewarded/provenance.json || fail "GRPO's result has no state"
replays rewarded --data grpo/prompts.jsonl --input config=grpo/config.json --input rewards=rewarded.private/rollouts.jsonl
grep -q 'rewards was not checked' said.txt || fail "the rewards pass as checked"

# --job also recognizes a job of an earlier release, which parsed GRPO's prompts differently.
mkdir misread
tar --no-same-owner -xJf "$stored/stopped-rollouts1.txz" -C misread
ends 0 . ask submit misread/job.json --set objective.record=whole.jsonl --out misread/out
job=$(sed -n 's/^job //p' misread/out/submission.txt)
ends 0 'as an earlier release read' away fetch "$job" --out misread/result --job misread/job.json
replays misread/result --base misread/base --data misread/data.jsonl --input rewards=misread/out.private/rollouts.jsonl

# A stopped run and a submission that an earlier release stored must still give a complete
# provenance.
mkdir kept
tar --no-same-owner -xJf "$stored/origin1.txz" -C kept
ends 0 'resuming after step [1-9]' "$gradmill" train kept/job.json --out kept/stopped --resume
[ "$(grep '"root"' kept/stopped/provenance.json)" = "$(grep '"root"' kept/whole.json)" ] ||
    fail "the stored states are lost"
job=$(ask submit kept/job.json --set version=1 --json | text_field job)
job_wait
ends 0 . away fetch "$job" --out kept/submitted
replays kept/submitted --data kept/text.txt --input config=kept/config.json

# `merge` copies the broker's report into the merged model's provenance, unless the weights were
# altered.
sed 's|"model": {[^}]*}|"model": { "base": "shards" }, "adapter": { "rank": 2 }|' job.json >lora.json
bought adapter lora.json --set verify.replicate=1
replays adapter --base shards --data text.txt
ends 0 . ask fetch adapter --out fetched-merged --merge --half
replays fetched-merged --base shards --data text.txt
ends 0 . "$gradmill" merge adapter --out merged
replays merged --base shards --data text.txt
grep -q 'Two keys' merged/README.md || fail "the merged card lacks the broker's report"
sed -i 's/"lora_alpha": 32/"lora_alpha": 64/' adapter/adapter_config.json
ends 0 'claims nothing' "$gradmill" merge adapter --out altered
! grep 'Two keys\|Hash of' altered/README.md altered/provenance.json || fail "altered weights have inherited claims"

# If the list of input files is too long for the provenance record, it is left out, so that the
# result's files can still be checked.
mkdir many
awk 'BEGIN { while (n++ < 120) long = long "é"
    for (i = 0; i < 17500; i++) { file = "many/" long i; print i >file; close(file) } }'
ends 0 'input files is too long' "$gradmill" train job.json --set 'data.path=many/*' --out crowded
ends 0 'matches its own list' stranger verify crowded
