# shellcheck shell=sh disable=SC2154 # market.sh sets $dir and $gradmill
# Helpers that run a guide's commands as its reader would, including background processes. They
# build on tests/e2e/market.sh.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/guides/lib.sh
. tests/guides/lib.sh
sources=$PWD

# reader_open GRADMILL: enters an empty directory, with the program on the PATH and no GPU in sight.
reader_open() {
    market_open "$(realpath "$1")"
    trap 'reader_stop; market_close' EXIT
    mkdir "$dir/bin" "$dir/reader" "$dir/no-drivers"
    ln -s "$gradmill" "$dir/bin/gradmill"
    export PATH="$dir/bin:$PATH" OCL_ICD_VENDORS="$dir/no-drivers" CUDA_VISIBLE_DEVICES=
    cd "$dir/reader" || exit 1
}

# Ends what the guide left running, and keeps the exit code.
reader_stop() {
    stopped_with=$?
    set +e
    jobs -p >"$dir/jobs.txt"
    # Use the shell's built-in kill, since a bare Debian has no other.
    while read -r job_pid; do kill -KILL "$job_pid" 2>/dev/null; done <"$dir/jobs.txt"
    return $stopped_with
}

# reader_follow PAGE SED_ARGUMENT...: runs the page's commands in this shell until one fails, with their output
# in $dir/reader.log. The sed arguments fill in placeholders, and add a line wherever a reader would wait.
reader_follow() {
    page=$sources/docs/guides/$1
    shift
    guide_commands "$page" | sed "$@" >"$dir/guide.sh"
    set -e
    # shellcheck source=/dev/null
    . "$dir/guide.sh" >"$dir/reader.log" </dev/null
    set +e
}

reader_saw() { grep -q -e "$1" "$dir/reader.log" || fail "the guide's commands never printed \"$1\""; }

has_earned() { # PUBLIC_KEY_FILE
    operate account "$1" --json | sed -n 1p | text_field earned | grep -q '[1-9]'
}

# Gives the buyer credits, submits $dir/job.json with a budget, and sets $job to the job's id.
paid_job_submit() {
    operate credit "$dir/requester.key.pub" 10 >/dev/null || fail "the buyer got no credits"
    job=$(ask submit "$dir/job.json" --budget 10 --json | text_field job)
    [ -n "$job" ] || fail "no job was submitted"
}
