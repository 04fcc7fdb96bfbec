#!/bin/sh
# Looks after a Gradmill worker on a machine that somebody reaches by SSH. Everything of that worker lies in this
# script's folder, which is removed when its job is done, or 12 hours after its last contact.
#
#   greet                      says what became of the task, starts the janitor, and removes expired folders
#   has PROGRAM                says the program's protocol and commit if it runs. PROGRAM is "own", or the name of an upload
#   receive FILE BYTES         stores the input
#   install PROGRAM            makes the files that were received in upload/ that program
#   start PROGRAM TASK         runs gradmill with the input's lines as arguments, beyond the end of this login
#   watch                      answers each line of the input with the task's state
#   clean                      kills the task, and removes the folder
#
# The input of every verb begins with variables, as lines of NAME=VALUE, and an empty line. probe.sh has further verbs.
# Answers are lines of "gradmill: NAME VALUE", and the last one of a verb that succeeds is "done".
# greet, watch and clean need no free space, so a full disk does not part a worker from its supervision.
set -eu
while IFS= read -r line && [ -n "$line" ]; do
    case ${line%%=*} in
        '' | [0-9]* | *[!A-Za-z0-9_]* | IFS | OPTIND | UID | EUID | PPID | SHELLOPTS | BASH*) ;; # the shell's own
        *) export "${line?}" ;;
    esac
done
unset CDPATH # cd would print its target
folder=$(cd "${0%/*}" && pwd)
root=${folder%/*}
cd "$folder"
# If the user has named a working folder, the caches go there instead of into the home folder.
if [ "${GRADMILL_SSH_PLACE:-.}" != . ]; then
    export XDG_CACHE_HOME="${root%/*/*}" HF_HUB_CACHE="${root%/*/*}/huggingface/hub"
fi
PATH=$PATH:/usr/bin:/bin:/usr/lib/wsl/lib
orphan_minutes=720
program_days=30
silence_s=20 # after which a task on another node is no longer taken to run

say() { printf 'gradmill: %s\n' "$*"; }

die() {
    echo "$*"
    exit 1
}

# ---- processes that outlive the login ----

# Several nodes may share this folder, and a node may restart, so a process id alone does not
# identify a process. Each is recorded by an empty file named ROLE.BOOT.ID.START, where BOOT
# identifies one boot of one machine or container.

start_read() { # ID: sets $start, and fails if there is no such process
    { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 1
    # shellcheck disable=SC2086 # the fields after the program's name
    set -- ${stat##*) }
    start=${20:-0}
    [ "$1" != Z ]
}

node_name=$(uname -n)
start_read 1 || start=
boot=$(cat /proc/sys/kernel/random/boot_id 2>/dev/null || uname -n)
boot=$(echo "$boot $start $(readlink /proc/self/ns/pid 2>/dev/null)" | cksum)
boot=${boot%% *}

record_make() { start_read "$2" && record=$1.$boot.$2.$start && true >"$record"; } # ROLE ID

is_running() { # RECORD of this boot: sets $pid
    pid=${1%.*} && pid=${pid##*.}
    start_read "$pid" && [ "$start" = "${1##*.}" ]
}

is_alive() { # ROLE: sets $record and $pid
    for record in "$1.$boot".*.*; do
        ! is_running "$record" || return 0
    done
    return 1
}

# The runner process, which starts the task, lives on until it has recorded the task's exit code.
is_busy() { is_alive task || is_alive runner; }

role_kill() { if is_alive "$1" && [ "$pid" != $$ ]; then kill -KILL "$pid" 2>/dev/null || true; fi; }

detach() { # VERB [ARGUMENTS]: returns once the process has recorded itself, or has ended
    trap '' HUP
    sh "$folder/host.sh" "$@" </dev/null >/dev/null 2>&1 &
    until is_alive "$1" || ! start_read $!; do :; done
}

is_expired() { [ -n "$(find "$1" -prune -mmin "+$orphan_minutes" 2>/dev/null)" ]; }

# Refreshes the task's record file, and cleans up once the client has been gone too long. The runner
# and the janitor both call this, so the time limit holds if one of them is killed. The record's
# modification time shows other nodes that the task runs, and they stop the task by removing the
# record.
guard() {
    if is_alive task; then ward=$record; fi
    if [ -e "${ward:-}" ] && is_running "$ward"; then
        touch -c "$ward" || true
    elif [ -n "${ward:-}" ] && is_running "$ward"; then
        kill -KILL "$pid" || true
    fi
    ! is_expired seen || verb_clean
}

verb_runner() { # PATH TASK ARGUMENTS...
    program=$1 task=$2 code=0
    shift 2
    "$program" "$@" >log 2>&1 &
    child=$!
    if record_make task $child && ward=$record && record_make runner $$; then
        while is_running "$ward"; do
            guard
            sleep 0.5 || true
        done
    elif start_read $child; then
        kill -KILL $child
    fi
    wait $child || code=$?
    { echo "$task $code" >ended.new && mv ended.new ended; } || true
    rm -f "task.$boot".*.* "runner.$boot".*.*
}

verb_janitor() {
    record_make janitor $$
    own=$record
    while guard && [ -e "$own" ]; do sleep 2 || true; done
}

# ---- tasks of other nodes, or of an earlier boot ----

foreign_find() { # sets $foreign
    for foreign in task.*.*.*; do
        case $foreign in "task.$boot".*) ;; *) [ ! -e "$foreign" ] || return 0 ;; esac
    done
    return 1
}

# Prints a file's modification time. Opening the file makes NFS ask its server instead of a cache,
# and the server's clock sets the times of both files that are compared below.
time_of() { { stat -c %Y - <"$1" || stat -c %Y "$1"; } 2>/dev/null; }

foreign_runs() {
    foreign_find && first=$(time_of "$foreign") || return 1
    waited_s=0
    while last=$(time_of "$foreign") && [ "$last" = "$first" ]; do
        touch .
        [ $(($(time_of .) - first)) -lt $silence_s ] && [ $((waited_s += 1)) -le $silence_s ] || return 1
        sleep 1
    done
    [ -n "$last" ]
}

await() { # COMMAND: for half a minute
    tries=0
    until "$@"; do
        [ $((tries += 1)) -le 300 ] || return 1
        sleep 0.1
    done
}

is_gone() { ! ls -d "$@" >/dev/null 2>&1; }

# Stops a task that runs on another node, by removing its record file. That node's runner removes
# its own record once the task has ended, which is how this node sees the end.
foreign_end() {
    foreign_runs || return 0
    rm -f "$foreign"
    other=${foreign#task.}
    set -- "runner.${other%%.*}".*.*
    if [ -e "$1" ] && await is_gone "$@"; then say evicted; fi
}

# ---- greeting and cleaning ----

task_state() {
    if is_busy; then
        echo runs
    elif foreign_runs; then
        echo elsewhere
    elif foreign_find; then
        echo silent
    elif ! is_gone "task.$boot".*.* && ! is_alive janitor; then
        echo killed
    else
        echo none
    fi
}

# Tests whether systemd-logind kills this user's processes at logout. Root is exempt by default.
logind_kills() {
    [ "$(id -u)" != 0 ] && [ "$(busctl --timeout=2 get-property org.freedesktop.login1 /org/freedesktop/login1 \
        org.freedesktop.login1.Manager KillUserProcesses 2>/dev/null)" = 'b true' ]
}

# Removes the expired folders of other workers. Their own janitor processes should do that, but a
# reboot or a logout may have killed them.
others_sweep() {
    for other in "$root"/????????????????; do
        case ${other##*/} in *[!0-9a-f]* | "${folder##*/}") continue ;; esac
        if is_expired "$other/seen" || { [ ! -e "$other/seen" ] && is_expired "$other"; }; then
            if (cd "$other" && verb_clean) >/dev/null 2>&1; then say removed; fi
        fi
    done
}

# The folder is made private with chmod, because a default ACL overrides the umask.
verb_greet() {
    chmod 700 . 2>/dev/null || true
    touch seen
    # The broker would refuse a task that was started under another protocol, and has ended its lease.
    [ -e "protocol.$GRADMILL_SSH_PROTOCOL" ] || { task_end && rm -f task.*.*.* runner.*.*.*; }
    say "node $node_name"
    say "boot $boot"
    say "task $(task_state)"
    say "origin $(cat origin 2>/dev/null)"
    if logind_kills; then say logind; fi
    is_alive janitor || { rm -f "janitor.$boot".*.* && detach janitor; }
    others_sweep
}

is_idle() { ! is_busy || [ "$pid" = $$ ]; }

task_end() {
    role_kill task
    role_kill runner
    await is_idle || die "its task does not end"
    foreign_end
}

# Kills the task and removes the folder. NFS cannot remove an open file, such as this script, so a
# new shell does the removal. It retries for a while, because the janitor processes of other nodes
# have yet to notice.
verb_clean() {
    task_end
    say idle
    role_kill watch
    role_kill janitor
    cd / && set -- "$OLDPWD"
    # shellcheck disable=SC2016 # the other shell's argument
    exec sh -c 'for try in 1 2 3 4 5; do rm -rf "$1" 2>/dev/null && break; sleep 1; done
        rm -rf "$1" && echo "gradmill: done"' sh "$1"
}

# ---- programs ----

# Finds the gradmill program. A command run by ssh has a shorter PATH than an interactive shell, so
# the usual install folders are added.
program_find() { # PROGRAM
    case $1 in
        own) program=$(PATH=$PATH:$HOME/.local/bin:/usr/local/bin && command -v gradmill) ;;
        *) program=$root/programs/$1/bin/gradmill && [ -x "$program" ] && touch "$root/programs/$1" ;;
    esac
}

verb_has() {
    program_find "$1" && version=$("$program" --version 2>&1) || return 0
    say "protocol $(echo "$version" | sed -n 's/^protocol //p')"
    say "commit ${version##*commit }"
}

verb_receive() {
    mkdir -p "./$(dirname "$1")"
    cat >"$1"
    [ "$(wc -c <"$1")" -eq "$2" ] || die "$1 has not arrived whole"
}

# Hosts that share a home folder may install the same program at once. The slower one then finds it
# installed, and drops its upload.
verb_install() {
    chmod +x upload/bin/gradmill
    upload/bin/gradmill --version >/dev/null
    mkdir -p "$root/programs"
    find "$root/programs" -mindepth 1 -maxdepth 1 -mtime "+$program_days" -exec rm -rf {} +
    mv -T upload "$root/programs/$1" 2>/dev/null || rm -rf upload
}

# ---- the task ----

# The worker refuses a key file that others could read, and file modes do not work on every home
# file system. So the key goes into a deleted file in memory, which the worker inherits as
# descriptor 3.
key_open() { # TEXT
    file=$(mktemp /dev/shm/gradmill.XXXXXX 2>/dev/null || mktemp)
    exec 3<>"$file"
    rm "$file"
    printf %s "$1" >&3
}

# Starts the task. The host's own GRADMILL_ connection variables are unset, so that they cannot
# point the worker at another broker.
verb_start() {
    program_find "$1" || die "the program is gone"
    ! is_busy || die "a task is running already"
    foreign_end
    [ -s devices.json ] || devices_test # a reboot may have emptied the folder
    set -- "$program" "$2"
    key=
    while IFS= read -r line; do
        case $line in
            HF_ENDPOINT=*) export HF_ENDPOINT="${HF_ENDPOINT:-${line#*=}}" ;; # the host may have a mirror
            KEY=*) key="$key${line#*=}
" ;;
            *) set -- "$@" "$line" ;;
        esac
    done
    [ -z "$key" ] || key_open "$key"
    unset GRADMILL_BROKER GRADMILL_BROKER_KEY GRADMILL_JOIN GRADMILL_KEY GRADMILL_PROXY
    case " $* " in *" --device gpus "*) unset GRADMILL_THREADS ;; esac # it is refused without a CPU
    rm -f ended worker.key task.*.*.* runner.*.*.* stopped.* protocol.*
    printf '%s\n' "$2" | cat >task.name # cat says why it cannot write, and the shell does not
    printf '%s\n' "$node_name" | cat >origin
    touch "protocol.$GRADMILL_SSH_PROTOCOL"
    detach runner "$@"
}

# Answers each heartbeat line on the input with the task's state. A plain heartbeat starts no
# process. Any earlier watch is killed, since after a half-open connection it would wait for input
# for as long as sshd does. A task gets only one SIGTERM, because a second would end the worker
# before it has uploaded its steps.
verb_watch() {
    role_kill watch
    rm -f "watch.$boot".*.*
    record_make watch $$ 2>/dev/null || true
    while read -r order; do
        true >seen
        if [ "$order" = stop ] && is_alive task && [ ! -e "stopped.$pid" ]; then
            kill -TERM "$pid" || true
            true >"stopped.$pid" || true
        fi
        if is_busy; then
            read -r task <task.name
            [ "$order" != log ] || say "log $(tail -n 1 log)"
            say "running $task"
        elif [ -f ended ]; then
            say "log $(tail -n 1 log)"
            say "ended $(cat ended)"
        else
            say absent
        fi
    done
}

verb=$1
shift
"verb_$verb" "$@"
say "done"
