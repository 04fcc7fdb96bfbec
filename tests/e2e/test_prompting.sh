#!/bin/sh
# A fetched model keeps the prompt settings that it was trained with, although the broker never had
# the job file.
# shellcheck disable=SC1091,SC2154 # what market.sh sets
here=$(cd "$(dirname "$0")" && pwd)
. "$here/market.sh"
market_open "$1"

(cd "$dir" && PYTHONPATH=$here/../cli python3 -B -c 'import tiny_chat as tiny
tiny.model("base")
tiny.job(version=3, data={"system": "Be brief."}, train={"seq": 64})') || fail "no job"
train_alone job
broker_start
worker_start house
job_submit job
job_wait
same_params "a job with a system prompt"
(cd "$dir" && ask fetch "$job" --out merged --merge --json) >/dev/null || fail "--merge"
for file in chat_template.jinja chat_template.original.jinja prompt_defaults.json; do
    cmp "$dir/alone-job/$file" "$dir/fetched/$file" || fail "fetch writes another $file"
    cmp "$dir/alone-job/$file" "$dir/merged/$file" || fail "fetch --merge writes another $file"
done
grep -q '^SYSTEM """Be brief."""$' "$dir/merged/Modelfile" || fail "the Modelfile lacks the system prompt"
grep -q '"plain": false' "$dir/merged/provenance.json" || fail "the fetched record does not describe the samples"
(cd "$dir" && "$gradmill" init fetched data.jsonl --out more.json --threads 1) >/dev/null || fail "init wrote no job"
grep -q '"system": "Be brief."' "$dir/more.json" || fail "init does not pass the system prompt on"

sed 's/, "system": "Be brief."//' "$dir/job.json" >"$dir/plain.json"
job_submit plain
job_wait
market_fetch
! grep -rl "Be brief" "$dir/fetched" || fail "another job's result has the system prompt of the folder's last one"
[ ! -e "$dir/fetched/chat_template.original.jinja" ] || fail "the earlier original template is left"
