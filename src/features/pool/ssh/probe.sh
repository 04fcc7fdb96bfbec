#!/bin/sh
# The verbs that describe a host. The build joins this file and host.sh into one script, so this file only defines
# functions. They may use host.sh's functions and variables, and a function verb_NAME is the verb NAME.
#
#   variables NAME...          says those that an ordinary login sets
#   probe PORT                 describes the machine, and the tunnel at this hexadecimal port. The input names a folder of
#                              the Hub's cache
#   devices PROGRAM            tests and lists the devices
# shellcheck disable=SC2154 # host.sh sets folder and program.

# ---- the variables of a login shell ----

# Prints variables as an interactive shell sets them, since most start-up files return early for a
# command run by ssh. Some of those files start tmux on an SSH login unless TMUX is set, and some
# hang for ever. The answer goes through a file, since they may also leave a process behind that
# would hold a pipe open. The second try omits -l, which csh refuses beside other options.
verb_variables() {
    rm -f variables
    for options in '-l -i' -i; do
        # shellcheck disable=SC2016,SC2086 # The inner shells expand these, and the options are words.
        (
            cd && unset SSH_CONNECTION SSH_CLIENT SSH_TTY
            export TMUX=none GRADMILL_SSH_NAMES="$*" GRADMILL_SSH_FILE="$folder/variables"
            export GRADMILL_SSH_ASK='for n in $GRADMILL_SSH_NAMES; do GRADMILL_SSH_PATH=$PATH env | grep "^$n="; done >"$GRADMILL_SSH_FILE"'
            timeout -s KILL 20 "${SHELL:-sh}" $options -c 'sh -c "$GRADMILL_SSH_ASK"' || [ $? = 137 ] || [ -f "$GRADMILL_SSH_FILE" ]
        ) </dev/null >/dev/null 2>&1 || continue
        break
    done
    if [ -f variables ]; then sed 's/^/gradmill: variable /' variables; else say unanswered; fi
    rm -f variables
}

# ---- the machine ----

disk_say() { # NAME PATH
    path=$2
    until [ -d "$path" ] || [ -z "$path" ]; do path=${path%/*}; done
    say "$1_held_kib $(du -sk "$2" 2>/dev/null | cut -f 1)"
    df -Pk "${path:-/}" | {
        read -r _ && read -r _ _ _ free _ mount
        say "$1_free_kib $free"
        say "$1_disk $mount"
    }
}

# Suggests a working folder on each usable disk. Other users must not be able to plant a program
# there, so the folder either belongs to this user or does not exist yet. df has a timeout, since a
# network file system may hang.
spares_say() {
    user=$(id -un 2>/dev/null) || return 0
    while read -r _ mount type options _; do
        case $type,$options, in *tmpfs,* | ramfs,* | autofs,* | *,ro,* | *,noexec,*) continue ;; esac
        case $mount in /proc* | /sys* | /dev*) continue ;; /) mount=/var/tmp ;; esac
        free=$(timeout -s KILL 3 df -Pk "$mount/." 2>/dev/null | { read -r _ && read -r _ _ _ kib _ && echo "$kib"; }) || continue
        # shellcheck disable=SC3065,SC3067 # dash, bash and BusyBox all have -k and -O.
        if [ -O "$mount" ] && [ ! -k "$mount" ] && [ -w "$mount" ]; then
            say "spare $free $mount"
        elif [ -O "$mount/$user" ] || { [ -w "$mount" ] && [ ! -e "$mount/$user" ]; }; then
            say "spare $free $mount/$user"
        fi
    done </proc/mounts
}

# Reports the host's GPUs, but not integrated graphics. Most of Intel's GPUs are integrated, and so
# are those of AMD with less than 4 GB.
gpus_say() {
    cards=$(nvidia-smi --query-gpu=compute_cap,driver_version --format=csv,noheader 2>/dev/null) || cards=
    echo "$cards" | while read -r card; do say "card $card"; done
    set -- /dev/nvidia[0-9]*
    if [ -e "$1" ] || [ -n "$cards" ]; then
        say "gpu yes"
    elif [ -e /dev/kfd ] && grep -Eqs '^([4-9]|[0-9]{2,})[0-9]{9}$' /sys/class/drm/card*/device/mem_info_vram_total; then
        say "amd yes"
    fi
}

libc_find() {
    getconf GNU_LIBC_VERSION 2>/dev/null && return
    ldd --version 2>/dev/null | sed -n '1s/^ldd (.*\(GLIBC\|GNU libc\).*) /glibc /p' | grep . && return
    for loader in /lib*/ld-linux*; do
        [ ! -e "$loader" ] || { echo glibc && return; }
    done
}

# Tests whether this host has a batch scheduler, and we are outside any of its jobs. Slurm puts an
# SSH login to an allocated node into the job's control group.
has_scheduler() {
    ! grep -qs '/job_[0-9]' /proc/self/cgroup && { command -v sbatch || command -v qsub || command -v bsub; } >/dev/null
}

verb_probe() {
    read -r model || model=
    PATH=$PATH${GRADMILL_SSH_PATH:+:$GRADMILL_SSH_PATH}
    say "system $(uname -s) $(uname -m)"
    say "libc $(libc_find)"
    say "boot $(cat /proc/sys/kernel/random/boot_id 2>/dev/null)"
    say "processes $(uname -n) $(readlink /proc/self/ns/pid)"
    gpus_say
    if has_scheduler; then say "scheduler yes"; fi
    if grep -Eqs "^ *[0-9]+: 0+:$1 [^ ]+ 0A " /proc/net/tcp /proc/net/tcp6; then say "exposed yes"; fi
    if { true >empty && chmod +x empty && ! ./empty; } 2>/dev/null; then say "noexec yes"; fi
    rm -f empty
    disk_say work "$folder"
    hub=${HF_HUB_CACHE:-${HUGGINGFACE_HUB_CACHE:-${HF_HOME:-${XDG_CACHE_HOME:-$HOME/.cache}/huggingface}/hub}}
    [ -z "$model" ] || disk_say hub "$hub/$model"
    spares_say
}

# ---- the devices ----

# Tests the devices without OpenCL first, because its driver may compile for minutes. OpenCL is
# tried only if there is a GPU and CUDA found none.
devices_test() {
    OCL_ICD_VENDORS=/dev/null "$program" devices --json >devices.json
    ! grep -q '"device":"cuda' devices.json || return 0
    for node in /dev/nvidia[0-9]* /dev/dri/renderD*; do
        [ ! -e "$node" ] || { "$program" devices --json >devices.json && return; }
    done
}

# While a worker runs, the stored result is reused, since a GPU may have no memory left for the
# test.
verb_devices() {
    program_find "$1" || die "the program is gone"
    if ! is_alive runner; then devices_test; fi
    say "devices $(cat devices.json)"
}
