#!/bin/sh
# Checks a hyperparameter sweep's HTML report in a real browser (sweep_page.py).
# shellcheck disable=SC1091,SC2154 # what market.sh sets
. "$(dirname "$0")/market.sh"
for program in chromium python3; do
    command -v "$program" >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
market_open "$1"
job_write job 8 1 0
sed -i 's/"lr": 1e-2/&, "weight_decay": 10/' "$dir/job.json" # a large rate then overflows
mkdir "$dir/<"
cp "$dir/text.txt" "$dir/</script><img src=x onerror=a>"
broker_start
worker_start house
ask submit "$dir/job.json" --out "$dir/runs" --sweep train.optimizer.lr=1e-4,1e-2,100 \
    --sweep 'data.path=</script><img src=x onerror=a>' >"$dir/sweep.log" 2>&1
[ $? -eq 8 ] || fail "no job has diverged"
python3 -B "$(dirname "$0")/sweep_page.py" "$dir/chromium" "$dir/runs/sweep.html" || fail "the page is not as it should be"
say "ok: the sweep's page works in a browser"
