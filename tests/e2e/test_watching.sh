#!/bin/sh
# Tests the monitoring of a broker. Its status page is loaded in a real browser with no job, three
# jobs and two hundred, and with a text that looks like markup. A real Prometheus scrapes its
# metrics, and every dashboard panel's query must return data.
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
for program in chromium curl promtool prometheus; do
    command -v "$program" >/dev/null || { say "skipped: there is no $program"; exit 77; }
done
market_open "$1"
monitoring=$(pwd)/examples/monitoring

page_url() { sed -n 's/.*"page":"\([^"]*\)".*/\1/p' "$dir/broker.log" | tail -n 1; }

# Saves the status page's DOM in page.html, after the browser has loaded the page's data.
page_read() { # WIDTH
    chromium --headless=new --no-sandbox --disable-gpu --window-size="$1",900 --virtual-time-budget=3000 \
        --user-data-dir="$dir/chromium" --dump-dom "$url?token=$(cat "$dir/broker/page.token")" 2>/dev/null >"$dir/page.html"
}

has() { page_get "$1" "$2" | grep -q -e "$3"; } # NAME URL PATTERN

rows() { grep -o '<tr data-key' "$dir/page.html" | wc -l; }

page_has() { grep -qF "$1" "$dir/page.html" || fail "the page lacks: $1"; }

job_write plain 4 2 0
broker_start --http 127.0.0.1:0 --price 1 --currency '<img src=x onerror=alert(1)>&'
url=$(page_url)
operate credit "$dir/requester.key.pub" 500 >/dev/null || fail "no credits for a quota of 200 jobs"

page_read 390
page_has 'No jobs yet'

for _ in 1 2 3; do
    ask submit "$dir/plain.json" >/dev/null || fail "no job was submitted"
done
worker_start house
until_true has broker "${url}metrics" '^gradmill_house_workers 1'
page_read 390
page_has '&lt;img src=x onerror=alert(1)&gt;&amp;'
page_has '1 device'
grep -q '<img src="x"' "$dir/page.html" && fail "a text became markup"
[ "$(rows)" = 3 ] || fail "three jobs are $(rows) rows"
page_get broker "${url}v1/overview" | python3 -c 'import json, sys; assert len(json.load(sys.stdin)["jobs"]) == 3' ||
    fail "the overview does not hold three jobs"

# Requests with a wrong token and requests that write are refused, and unknown paths give
# 404.
refused() { [ "$(page_get broker --path-as-is -o "$dir/refused.txt" -w '%{http_code}' "$@")" = "$code" ]; }
code=401
refused "$url?token=wrong" || fail "a page was served for a wrong token"
code=404
refused "${url}log/../log.key" || fail "the log's key was served"
refused "${url}v1/explain/00" || fail "something is explained that is not there"
code=405
refused -X POST "$url" || fail "something was written"

# Prometheus must accept the metrics, and every query of the dashboard must return data.
page_get broker "${url}metrics" | promtool check metrics || fail "promtool finds fault with the figures"
promtool test rules "$monitoring/rules_test.yml" >"$dir/rules.log" || fail "rules: $(cat "$dir/rules.log")"
served=${url#http://}
sed "s/127.0.0.1:7780/${served%/}/; s/15s/1s/g; /^alerting/d; s|/srv/market/|$dir/|; s|rules.yml|$monitoring/rules.yml|" \
    "$monitoring/prometheus.yml" >"$dir/prometheus.yml"
scraper=127.0.0.1:$((port + 3))
prometheus --config.file="$dir/prometheus.yml" --storage.tsdb.path="$dir/prometheus" \
    --web.listen-address="$scraper" >"$dir/prometheus.log" 2>&1 &
echo $! >"$dir/prometheus.pid"
finds() { promtool query instant "http://$scraper" "$1" 2>/dev/null | grep -q '=>'; }
until_true finds 'up{job="gradmill"} == 1'
python3 -c 'import json, sys
for panel in json.load(open(sys.argv[1]))["panels"]:
    for target in panel["targets"]:
        print(target["expr"])' "$monitoring/dashboard.json" >"$dir/queries.txt"
[ "$(wc -l <"$dir/queries.txt")" -ge 8 ] || fail "the dashboard asks for little"
while read -r query; do
    until_true finds "$query"
done <"$dir/queries.txt"

# A worker serves a status page and metrics, too.
worker_start a --http 127.0.0.1:$((port + 4))
mine=http://127.0.0.1:$((port + 4))/
until_true curl -sf "${mine}healthz" >/dev/null
page_get a "${mine}metrics" | promtool check metrics || fail "promtool finds fault with the worker's figures"
until_true has a "$mine" 'slot 0 '
until_true has broker "${url}v1/overview" '"house":false'

for _ in $(seq 197); do
    ask submit "$dir/plain.json" >/dev/null || fail "no job was submitted"
done
page_read 1440
[ "$(rows)" = 25 ] || fail "the first page of two hundred jobs has $(rows) rows"
page_has '25 of 200'
say "ok: a browser and Prometheus see the market as it is"
