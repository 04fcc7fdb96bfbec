#!/bin/sh
# Checks that the shared library exports exactly what the header declares and
# packaging/libgradmill.map lists, each with a symbol version. It must import nothing that would
# terminate or disturb its host process, and the command line's subcommands must go through it.
#
#   symbols.sh LIBRARY FOLDER-OF-THE-PROGRAM
set -eu
# shellcheck source=tests/dist/lib.sh
. tests/dist/lib.sh
export LC_ALL=C

grep -v '^typedef' include/gradmill.h | grep -o 'gradmill_[a-z_]*(' | tr -d '(' | sort -u >"$work/declared"
awk '/^GRADMILL_/ { version = $1 } sub(/;$/, "", $1) && $1 ~ /^gradmill_/ { print $1 "@@" version }' \
    packaging/libgradmill.map | sort >"$work/listed"
nm -D --defined-only "$1" | awk '$2 != "A" { print $3 }' | sort >"$work/exported"
sed 's/@.*//' "$work/listed" | sort | diff - "$work/declared" || fail "the list (<) and the header (>) differ"
diff "$work/listed" "$work/exported" || fail "the list (<) and the library (>) differ"
readelf -d "$1" | grep -q 'SONAME.*\[libgradmill\.so\.0\]' || fail "the SONAME has changed"

nm -D --undefined-only "$1" | sed 's/.* //; s/@.*//' >"$work/imported"
grep -qx free "$work/imported" || fail "the imports were not read"
if grep -xE 'exit|_Exit|quick_exit|(__sysv_|bsd_)signal|sigaction|fork|chdir|umask|setenv|putenv|setlocale' "$work/imported"; then
    fail "the library imports these"
fi
# Only two files may call _exit() and signal(): child.c, in a forked child before exec, where they
# cannot affect the host, and stop.c, which must stay out of the library.
nm "$1" >"$work/defined"
grep -q ' gm_child_spawn$' "$work/defined" || fail "the library's own symbols were not read"
! grep ' gm_stop_start$\| gm_write_signals_ignore$' "$work/defined" || fail "the library contains stop.c"
users=$(find "$2/.." -name 'libgm_*.a' -exec nm -A --undefined-only {} + | grep -E ' (_exit|signal)$' |
    grep -v ':\(child\|stop\)\.c\.o:') || true
[ -z "$users" ] || fail "$users"

# The command line's subcommands must call the public library functions, so that both share one code
# path.
find "$2" -name '*.o' -exec nm --undefined-only {} + | sed 's/.* //' | sort -u >"$work/called"
for name in devices bench pull train verify model_open model_generate model_chat broker_open broker_submit \
    job_status job_watch job_fetch job_cancel job_budget job_priority job_recheck broker_cancel broker_explain \
    job_verify broker_offers broker_shares broker_workers worker_open worker_run join price broker_terms \
    broker_ledger broker_bond broker_payout broker_credit broker_debit broker_settle broker_invite broker_members; do
    grep -qx "gradmill_$name" "$work/called" || fail "no verb calls gradmill_$name"
done
# Only the demo, which plays every role itself, may connect to a broker without the library.
dialling=$(grep -rlE 'gm_market_(dial|ask)' --exclude-dir=demo src/cli) || [ $? -eq 1 ]
[ -z "$dialling" ] || fail "a verb goes past the library: $dialling"
