#!/bin/sh
# An SSH host that forges results wholesale makes the command exit with 7, and is never given a new
# key. A host that forges single elements is caught when a second host repeats its steps.
# shellcheck source=tests/ssh/hosts.sh
. "$(dirname "$0")/hosts.sh"
hosts_open "$@"
job_write job 300 2 0
train_alone job
for name in liar honest other; do
    host_make $name
    host_own $name
    host_boot $name
done

host_own liar '--lie scaled'
ends 7 'liar: it is banned' train job.json --ssh liar --set verify.replicate=0 --out gross
[ ! -e gross/model.safetensors ] || fail "weights were written"
says 'only audited'
until_true is_clean liar

# A host that is vouched for is still audited.
ends 7 'liar: it is banned' train job.json --ssh liar --vouch --out vouched
[ ! -e vouched/model.safetensors ] || fail "a vouched liar's weights were written"
until_true is_clean liar

# Neither a new run nor another alias may let the banned host start afresh.
host_own liar
printf 'Host renamed\n  HostName 10.201.0.11\n  Port 2222\n  User renter\n' >>"$HOME/.ssh/config"
ends 7 'renamed: it is banned' train job.json --ssh renamed --set verify.replicate=0 --out gross
[ "$(find "$HOME/.local/state/gradmill/pools/$(cut -d ' ' -f 3 gross.private/pool/private)/hosts" -name '*.key' | wc -l)" = 1 ] || fail "the liar has got a second key"
laptop train job.json --ssh honest --set verify.replicate=0 --out gross
has_trained gross job

host_own liar '--lie gradient'
ends 7 'liar: it is banned' train job.json --ssh liar --ssh honest --out subtle
says 'only honest is left: .*--vouch'
! grep -q 'only audited' last.log || fail "twins are called only audited"
laptop train job.json --ssh other --ssh honest --out subtle
has_trained subtle job
! grep -q 'one untrusted key' last.log || fail "some steps had no twin"
for name in liar honest other; do
    until_true is_clean $name
done
