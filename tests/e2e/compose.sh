# shellcheck shell=sh
# Helpers that run the services of docker/compose*.yaml through compose.py. The test re-executes
# itself in new network and mount namespaces, where the services' names and ports are free and
# nothing can reach the outside.
if [ "${3:-}" != inside ]; then
    unshare --net --mount true 2>/dev/null || exit 77
    exec unshare --net --mount sh "$0" "$1" "$2" inside
fi
# shellcheck source=tests/e2e/template.sh
. "$(dirname "$0")/template.sh"
yaml_require
template_open "$1" "$2"
PATH=$dir/bin:$PATH
{ ip link set lo up && ip address add 10.0.0.1/32 dev lo; } || fail "no network"
printf '127.0.0.1 localhost\n10.0.0.1 broker database bucket\n10.0.0.2 second\n' >"$dir/hosts"
mount --bind "$dir/hosts" /etc/hosts || fail "the services have no names"
mkdir "$dir/volumes"
address=tcp://broker:7700

# compose_up FILE...: creates the keys, and selects these Compose files for later service commands.
compose_up() {
    files=$(echo "$@" | tr ' ' ,)
    service_run keys >"$dir/keys.log" 2>&1 || fail "the keys were not made"
    cp "$dir/volumes/broker/own.key" "$dir/broker.key"
    cp "$dir/volumes/broker/own.key.pub" "$dir/broker.key.pub"
    for file in "$@"; do template_ran "docker/$file"; done
}
service_run() { "$python" tests/e2e/compose.py "$dir/volumes" "$driver" "$files" "$@"; }
service_start() { # SERVICE [COMMAND THAT RUNS IT...]
    service=$1
    shift
    launch "$service" "$@" "$python" tests/e2e/compose.py "$dir/volumes" "$driver" "$files" "$service"
}
is_healthy() {
    runs "$1" || fail "$1 has ended"
    service_run "$1" health >/dev/null 2>&1
}
worker_has() {
    runs worker || fail "the worker has ended"
    has_slots "$dir/volumes/worker/gradmill-worker" "$@"
}
worker_is_paid() { has_tokens volumes/worker/gradmill-worker verdict; }
