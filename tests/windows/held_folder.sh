#!/bin/sh
# Windows cannot move or delete a folder that is some program's working directory. If that is an old
# checkpoint, it stays and the run continues. If it is best/, the run ends and says how to continue.
#
#   held_folder.sh ZIP LINUX-PROGRAM HOLD.EXE
set -eu
# shellcheck source=tests/windows/lib.sh
. tests/windows/lib.sh
export GRADMILL_THREADS=1 GRADMILL_DEVICE=cpu
hold=$3

# Stops a run after its first step, and keeps a program running inside one of its folders until
# descriptor 9 is closed.
stop_and_hold() { # JOB FOLDER
    until [ -d "$1/$2" ]; do on_linux expect 75 . train "$1.json" --out "$1" --for 1ms; done
    mkfifo "$1.release"
    (cd "$1/$2" && exec "$wine" "$hold" checkpoint.json) <"$1.release" >"$1.held" &
    holder=$!
    exec 9>"$1.release"
    first_line_wait $holder "$1.held"
}

job_write old 4 ', "save_every": 1'
sed -i 's/, "validation": 0.1//' old.json
stop_and_hold old checkpoint-1
expect 0 "$(on_linux params old.json unbroken-old)" train old.json --out old --resume --keep-checkpoints 1
[ "$(echo old/checkpoint-*)" = "old/checkpoint-1 old/checkpoint-4" ] || fail "it has kept $(echo old/checkpoint-*)"
exec 9>&-
wait $holder

job_write new 4 ', "eval_every": 1'
stop_and_hold new best
expect 4 'best: cannot be replaced while another program' train new.json --out new --resume
exec 9>&-
wait $holder
expect 0 "$(on_linux params new.json unbroken-new)" train new.json --out new --resume
cmp new/best/model.safetensors unbroken-new/best/model.safetensors
