# shellcheck shell=sh
# Shows a progress line for commands that take minutes and print a lot. Other scripts source this
# file.

# logged LOG COMMAND...: appends the command's output to LOG, and meanwhile shows how far it is: in one line that
# is redrawn at a terminal, and elsewhere in a line every ten seconds.
logged() {
    progress_log=$1
    shift
    progress_show "$progress_log" &
    progress_pid=$!
    progress_code=0
    "$@" >>"$progress_log" 2>&1 || progress_code=$?
    kill "$progress_pid" 2>/dev/null || true
    wait "$progress_pid" 2>/dev/null || true
    [ ! -t 1 ] || printf '\r\033[K'
    return "$progress_code"
}

# Prints Ninja's count of finished steps, or else the log's last line. Ninja's step names would
# mislead, since it prints each only when the step has ended.
progress_text() { # LOG
    tail -n 20 "$1" 2>/dev/null | awk '
        match($0, /\[[0-9]+\/[0-9]+\]/) { split(substr($0, RSTART + 1, RLENGTH - 2), steps, "/") }
        /[^ ]/ { last = $0; sub(/^[ -]*/, "", last); gsub(/[^ -~]/, "", last) }
        END {
            if (steps[2] > 0)
                printf "%d of %d steps (%d %%)", steps[1], steps[2], 100 * steps[1] / steps[2]
            else
                printf "%.44s", last
        }'
}

# Prints progress until it is killed, or until the parent script is gone, as after Ctrl-C.
progress_show() { # LOG
    progress_began=$(date +%s)
    progress_due=2
    while sleep 1 >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
        progress_s=$(($(date +%s) - progress_began))
        [ -t 1 ] || [ "$progress_s" -ge "$progress_due" ] || continue
        progress_due=$((progress_s + 10))
        progress_line=$(printf '%4d:%02d  %s' $((progress_s / 60)) $((progress_s % 60)) "$(progress_text "$1")")
        ! pgrep -x nvcc >/dev/null 2>&1 || progress_line="$progress_line; nvcc takes minutes"
        if [ -t 1 ]; then
            printf '\r%s\033[K' "$progress_line"
        else
            echo "$progress_line"
        fi
    done
}
