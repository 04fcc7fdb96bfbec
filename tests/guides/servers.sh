# shellcheck shell=sh
# Helpers for following a guide that starts a broker and workers in the background. They use free
# ports on the loopback.
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
# shellcheck source=tests/guides/lib.sh
. tests/guides/lib.sh

# servers_open GRADMILL: sets up $dir like the root of a Git clone, with a copy of examples/.
servers_open() {
    for variable in $(env | sed -n 's/^\(GRADMILL_[A-Z_]*\)=.*/\1/p'); do
        [ "$variable" = GRADMILL_PRIORITY ] || unset "$variable"
    done
    market_open "$1"
    mkdir "$dir/bin"
    ln -s "$(readlink -f "$1")" "$dir/bin/gradmill"
    PATH=$dir/bin:$PATH
    cp -r examples "$dir/"
}

listens() {
    grep -qs "^broker .* at $address" broker.log && return 0
    runs server1 || fail "the broker did not start: $(cat broker.log)"
    return 1
}

workers_known() {
    [ "$(gradmill status --json --broker "$address" --broker-key broker.key.pub --key broker.key |
        grep -c '"worker"')" -ge "$1" ]
}

# Runs after each command of the guide that ends in "&", and waits until that process is ready. The
# first such process is the broker, and the others are workers.
started() {
    servers=$((servers + 1))
    echo $! >"$dir/server$servers.pid"
    until_true listens
    until_true workers_known $((servers - 1))
}

# servers_follow PAGE [SED-SCRIPT]: runs the page's commands, with their output in $dir/guide.log.
# The guide itself must stop what it starts.
servers_follow() {
    guide_commands "$1" | sed "s/:7700/:$port/g; s/ &\$/ \& started/; ${2:-}" >"$dir/guide.sh"
    servers=0
    (
        set -e
        cd "$dir"
        # shellcheck source=/dev/null # it was written just now
        . ./guide.sh
    ) >"$dir/guide.log" 2>&1
    status=$?
    [ $status -eq 0 ] || fail "a command of $1 ended with $status"
    rm "$dir"/server*.pid
}
