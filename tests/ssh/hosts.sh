# shellcheck shell=sh
# Helpers that simulate a laptop behind a NAT router, and hosts that run Debian's sshd. Each has its
# own network namespace, and all share one mount namespace with the test's own accounts. A host also
# has its own PID namespace, so that it can reboot, and one unprivileged account, "renter".
#
#   . "$(dirname "$0")/hosts.sh"
#   hosts_open "$@"
#   host_make box1; host_own box1; host_boot box1
#   laptop train job.json --ssh box1 --vouch --out model
# shellcheck disable=SC2034 # job_write then leaves twins at their default
GM_E2E_TWINS=yes
# shellcheck source=tests/e2e/market.sh
. "$(dirname "$0")/../../tests/e2e/market.sh"

hosts_open() {
    if [ -z "${GM_SSH_INSIDE:-}" ]; then
        [ -x /usr/sbin/sshd ] && command -v nft >/dev/null && unshare --mount --net --pid --fork true 2>/dev/null || exit 77
        GM_SSH_INSIDE=yes exec unshare --mount --net sh "$0" "$@"
    fi
    market_open "$(realpath "$1")"
    chmod 755 "$dir"
    mount -t tmpfs -o mode=755 tmpfs /run && mkdir /run/sshd || exit 77
    # OCL_ICD_VENDORS, which hides the OpenCL drivers from tests, does not pass through SSH, so hide
    # their folder too. Intel's driver aborts a program built with sanitizers.
    [ -z "${OCL_ICD_VENDORS:-}" ] || [ ! -d /etc/OpenCL/vendors ] || mount -t tmpfs tmpfs /etc/OpenCL/vendors
    # Hide this machine's batch scheduler and login variables from the hosts.
    for tool in sbatch qsub bsub; do
        ! tool=$(command -v $tool) || mount --bind /dev/null "$tool"
    done
    [ ! -d /etc/profile.d ] || mount -t tmpfs tmpfs /etc/profile.d
    mkdir -p "$dir/laptop/.ssh" "$dir/laptop/tmp" "$dir/bin"
    accounts_write "$dir/laptop" /nonexistent >"$dir/passwd"
    mount --bind "$dir/passwd" /etc/passwd
    cp "$gradmill" "$dir/bin/gradmill" # the build folder may be closed to other accounts
    commit=$("$gradmill" --version 2>&1 | sed -n 's/^commit //p')
    ssh-keygen -q -t ed25519 -N '' -f "$dir/laptop/.ssh/id_ed25519"
    ssh-keygen -q -t ed25519 -N '' -f "$dir/host_key"
    network_make
    host_count=0
    unset XDG_CONFIG_HOME XDG_CACHE_HOME SSH_AUTH_SOCK HTTPS_PROXY https_proxy HTTP_PROXY http_proxy HF_HUB_CACHE HF_HOME
    export HOME="$dir/laptop" TMPDIR="$dir/laptop/tmp" GRADMILL_THREADS=1
    inside="ip netns exec laptop"
    cd "$dir" || exit 1
}

accounts_write() { # ROOT'S-HOME RENTER'S-HOME
    printf 'root:*:0:0::%s:/bin/sh\nsshd:*:999:999::/run/sshd:/bin/false\nrenter:*:1500:1500::%s:/bin/sh\n' "$1" "$2"
}

# Builds the network, with this script's own namespace as the router. The hosts have no route to the
# laptop.
network_make() {
    ip netns add laptop
    ip -batch - <<END || fail "no network"
link add wan type bridge
addr add 10.201.0.1/24 dev wan
link set wan up
link add lan type veth peer name eth0 netns laptop
addr add 192.168.77.1/24 dev lan
link set lan up
END
    ip -n laptop -batch - <<END
link set lo up
addr add 192.168.77.2/24 dev eth0
link set eth0 up
route add default via 192.168.77.1
END
    echo 1 >/proc/sys/net/ipv4/ip_forward
    nft -f - <<END || fail "no NAT"
table ip router {
    chain out { type nat hook postrouting priority 100; oifname wan masquerade; }
    chain cut { type filter hook forward priority 0; }
}
END
}

# Drops all packets silently, so both sides keep their connections half-open.
link_cut() { nft add rule ip router cut drop; }
link_mend() { nft flush chain ip router cut; }

# host_make NAME [LINE-OF-SSHD_CONFIG...]: creates a host, with its key and an alias in the laptop's
# SSH configuration.
host_make() {
    host=$1 ip=10.201.0.$((10 + (host_count += 1)))
    shift
    mkdir -p "$dir/$host/.local/bin"
    ip netns add "$host"
    ip link add "$host" type veth peer name eth0 netns "$host"
    ip link set "$host" master wan up
    printf 'link set lo up\naddr add %s/24 dev eth0\nlink set eth0 up\n' "$ip" | ip -n "$host" -batch -
    printf '%s\n' "$@" "Port 2222" "HostKey $dir/host_key" "AuthorizedKeysFile $dir/$host.keys" "StrictModes no" \
        "PasswordAuthentication no" "PidFile none" "AcceptEnv *" "X11Forwarding yes" >"$dir/$host.config"
    install -m 644 "$HOME/.ssh/id_ed25519.pub" "$dir/$host.keys"
    echo "[$ip]:2222 $(cat "$dir/host_key.pub")" >>"$HOME/.ssh/known_hosts"
    printf 'Host %s\n  HostName %s\n  Port 2222\n  User renter\n' "$host" "$ip" >>"$HOME/.ssh/config"
    accounts_write /nonexistent "$dir/$host" >"$dir/$host.passwd"
    host_setup=:
}

# host_own NAME [WORKER'S-OPTIONS]: installs gradmill on the host, so that none needs to be
# uploaded.
host_own() {
    cat >"$dir/$1/.local/bin/gradmill" <<END
#!/bin/sh
[ "\$1" != worker ] || set -- "\$@" ${2:-}
[ -n "\${GM_FAKE_CUDA_CAPABILITY:-}" ] || export GRADMILL_THREADS=1
export OCL_ICD_VENDORS=/dev/null
exec $dir/bin/gradmill "\$@"
END
    chmod +x "$dir/$1/.local/bin/gradmill"
}

# Starts the host's sshd, after running $host_setup in its mount namespace.
host_boot() {
    chown -R 1500:1500 "$dir/$1"
    : >"$dir/$1.log"
    ip netns exec "$1" unshare --pid --fork --kill-child --mount-proc sh -c "mount --bind $dir/$1.passwd /etc/passwd &&
        $host_setup && exec /usr/sbin/sshd -D -e -f $dir/$1.config" >"$dir/$1.log" 2>&1 &
    echo $! >"$dir/$1.pid"
    until_true grep -q 'Server listening' "$dir/$1.log"
}

host_halt() {
    finish KILL "$1"
    until_true is_off "$1"
}

is_off() { [ -z "$(ip netns pids "$1")" ]; }

# Prints the ids of the host's processes whose command line matches TEXT.
host_pids() { # NAME TEXT
    for pid in $(ip netns pids "$1"); do
        ! tr '\0' ' ' <"/proc/$pid/cmdline" | grep -q -e "$2" || echo "$pid"
    done 2>/dev/null
}

worker_pid() { host_pids "$1" '^[^ ]*gradmill worker'; }

# Prints the arguments or the environment of the host's worker, one per line.
worker_has() { tr '\0' '\n' <"/proc/$(worker_pid "$1")/$2"; } # NAME cmdline|environ

has_worker() { [ -n "$(worker_pid "$1")" ]; }

has_data() { ls "$dir/$1"/.cache/gradmill/ssh/*/host.sh >/dev/null 2>&1; }

is_clean() { ! has_data "$1" && [ -z "$(host_pids "$1" 'gradmill worker\|host.sh')" ]; }

# Passes this build off as the portable one, which works because the hosts have its libraries too.
portable_make() {
    portable=$HOME/.cache/gradmill/portable/$commit
    mkdir -p "$portable/bin" "$portable/lib/gradmill"
    strip -o "$portable/bin/gradmill" "$gradmill"
    echo library >"$portable/lib/gradmill/libsome.so.1"
}

# Starts a fake Hugging Face Hub with the model in base/ on a namespace's loopback, and sets $hub.
hub_start() { # HUB_SERVER.PY NAMESPACE
    mkdir -p "$2-hub/good/base" "$2-hub/gated/base"
    cp base/config.json base/model.safetensors "$2-hub/good/base"
    cp base/config.json base/model.safetensors "$2-hub/gated/base"
    ip netns exec "$2" python3 "$1" "$dir/$2-hub" >"$2-hub.log" &
    echo $! >"$2-hub.pid"
    until_true test -s "$2-hub.log"
    # shellcheck disable=SC2034 # the tests read it
    hub=http://127.0.0.1:$(head -n 1 "$2-hub.log")
}

# laptop ARGUMENTS: runs gradmill on the laptop, with its exit code in $code and its output in
# said.log.
laptop() {
    start said "$@"
    said_wait
}

said_wait() {
    until_true eval '! runs said'
    code=0
    wait "$(pid_of said)" || code=$?
    rm said.pid
    mv said.log last.log
}

says() { grep -q -e "$1" "$dir/last.log" || fail "it does not say: $1"; }

is_saying() {
    grep -q -e "$1" "$dir/said.log" && return 0
    runs said || fail "it has ended without saying: $1"
    return 1
}

# ends CODE TEXT ARGUMENTS: runs gradmill on the laptop, which must exit with CODE and print TEXT.
ends() {
    expected=$1 text=$2
    shift 2
    laptop "$@"
    [ "$code" = "$expected" ] || fail "$* has ended with $code, and not with $expected"
    says "$text"
    say "ok: $code: $(grep -m 1 -e "$text" last.log)"
}

# has_trained FOLDER JOB: checks that the last command has written the same weights as local
# training, and has left no pool behind.
has_trained() {
    [ "$code" = 0 ] || fail "$1: the exit code is $code"
    cmp "$dir/alone-$2/model.safetensors" "$dir/$1/model.safetensors" || fail "$1 has other weights than train gives"
    [ ! -e "$dir/$1.private/pool" ] || fail "$1 still has its pool"
    [ -z "$(ip netns pids laptop)" ] || fail "$1: processes are left on the laptop"
    say "ok: $1 has the weights of train"
}
