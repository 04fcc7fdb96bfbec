#!/bin/sh
# Tests two file operations on Windows: a run replaces its checkpoint while another program has it
# open, and another run trains on a file of 5 GiB.
#
#   files.sh ZIP LINUX-PROGRAM HOLD.EXE
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh

# Get a checkpoint by giving the run a time limit, which makes it save its first step.
job_write job 2000
"$linux" train job.json --out run --for 1h --device cpu --threads 1 >run.log 2>&1 &
first_line_wait $! run/state/checkpoint.cbor
kill -KILL $!
wait $! || true
rm -f run/state/*checkpoint.cbor?*
cp -R run linux
mkfifo release
"$wine" "$3" run/state/checkpoint.cbor <release >held.txt &
exec 9>release
first_line_wait $! held.txt
"$exe" train job.json --out run --for 1h --device cpu --json --threads 1 >run.txt 2>run.log 9>&- &
run=$!
# The new checkpoint waits in a temporary file for as long as the old one cannot be replaced.
until [ -n "$(find run/state -maxdepth 1 -name '*checkpoint.cbor?*')" ]; do
    kill -0 $run 2>/dev/null || fail "the run has not waited for its checkpoint: $(cat run.log)"
    sleep 0.02
done
sleep 0.3
cmp run/state/checkpoint.cbor linux/state/checkpoint.cbor || fail "the file was not held"
exec 9>&-
wait $run || fail "the run has ended with $?: $(cat run.log)"
[ "$(json params run.txt)" = "$(on_linux params job.json linux --resume --device cpu --threads 1)" ] || fail "the run ends in other weights"

# The first 4 GiB are zeros, so a 32-bit file offset would give other weights.
truncate -s 4G text.txt
seq 1 200000000 | head -c 1G >>text.txt
job_write large 8
[ "$(params large.json large --device cpu)" = "$(on_linux params large.json large-linux --device cpu)" ] ||
    fail "the large file gives other weights"
grep -q "$(b3sum --no-names text.txt)" large/provenance.json || fail "the record has another hash of the large file"
