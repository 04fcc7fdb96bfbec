#!/bin/sh
# A GPU hangs in the middle of a segment, while its worker still sends heartbeats. The job goes on elsewhere, the
# owner and the operator are told, and the device works again once it responds. One device can be paused.
#
#   test_hung_device.sh GRADMILL HANG-LIBRARY
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/market.sh"
market_open "$1"
"$gradmill" devices --no-test | grep -q opencl || { say "skipped: there is no OpenCL device"; exit 77; }
segments=always
job_write job 100000 2 0
# shellcheck disable=SC2119 # it needs no options
broker_start
worker_start house --no-segments
page=127.0.0.1:$(port_from $((port + 2)))
LD_PRELOAD=$2 GM_HANG_FILE=$dir/hang worker_start gpu --device opencl:0 --http "$page" --json
until_true worker_ready gpu
job_submit job
until_true job_at 6
health_is() { [ "$(curl -s -o "$dir/health.txt" -w '%{http_code}' "$page/healthz")" = "$1" ]; }
health_is 200 || fail "a sound worker is not healthy"

touch "$dir/hang"
worker_start spare
slowly() { sleep 1 && "$@"; }
until_true slowly health_is 503
grep -q 'does not respond' "$dir/health.txt" || fail "/healthz does not say why"
"$gradmill" top --dir "$dir/gpu" | grep -q hangs || fail "top does not show it"
operator_knows() { operate status | grep -q "TROUBLE: .*does not respond"; }
until_true operator_knows
until_true job_at $(($(job_number step) + 100))
say "ok: the job goes on, and the device is reported"

finish KILL spare
rm "$dir/hang"
until_true slowly health_is 200
until_true job_at $(($(job_number step) + 100))
say "ok: the device works again"

ask cancel "$job" >/dev/null
two_start() {
    : >"$dir/two.log"
    worker_start two --device cpu,opencl:0 --json
    until_true worker_ready two
}
rests() { [ "$("$gradmill" top --dir "$dir/two" | sed -n 's/^slot \([01]\).*paused.*/\1/p' | paste -sd,)" = "$1" ]; }
two_start
"$gradmill" pause --device 1 --dir "$dir/two" >/dev/null || fail "one device cannot be paused"
until_true rests 1
finish TERM two
two_start
until_true rests 1
"$gradmill" resume --dir "$dir/two" >/dev/null
until_true rests ''
say "ok: the pause of one device outlasts a restart"
