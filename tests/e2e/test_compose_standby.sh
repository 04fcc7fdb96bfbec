#!/bin/sh
# The commands of docker/compose.standby.yaml, with a real PostgreSQL and SeaweedFS: the first broker trains a job and is
# stopped, and the second one still has its weights and trains another.
#
#   test_compose_standby.sh GRADMILL FAKE-DRIVER
weed=$(realpath "${GM_WEED:-build-tools/bin/weed}" 2>/dev/null)
[ -x "$weed" ] || { echo "SeaweedFS is not here: scripts/install-deps --all-tests"; exit 77; }
# shellcheck source=tests/e2e/compose.sh
. "$(dirname "$0")/compose.sh"
# shellcheck source=tests/roles/broker/postgres_server.sh
. tests/roles/broker/postgres_server.sh
ln -s "$weed" "$dir/bin/weed"

compose_close() {
    result=$?
    [ -z "$postgres_data" ] || postgres_stop immediate
    (exit "$result")
    market_close
}
trap compose_close EXIT

# Sets up PostgreSQL as the `postgres` Docker image would from POSTGRES_USER and POSTGRES_PASSWORD.
database_start() {
    postgres_start "$dir"
    server_ask "$postgres_port" "ALTER USER gradmill PASSWORD 'gradmill'"
    server_ask "$postgres_port" 'CREATE DATABASE gradmill'
    postgres_stop
    echo 'host all all all scram-sha-256' >>"$postgres_data/pg_hba.conf"
    (cd / && as_postgres "$postgres_bin/pg_ctl" -D "$postgres_data" -l "$postgres_data/log" -w -s start \
        -o '-p 5432 -c listen_addresses=10.0.0.1 -c unix_socket_directories=') || fail "no database"
}

# Both brokers listen on the same port, so the second has a network namespace of its own.
second_start() {
    {
        mount -t tmpfs tmpfs /run && ip netns add second &&
            ip link add outer type veth peer name inner netns second &&
            ip link set outer up && ip route add 10.0.0.2 dev outer src 10.0.0.1 &&
            ip -n second address add 10.0.0.2/24 dev inner && ip -n second link set inner up
    } || fail "the second broker has no network"
    service_start second ip netns exec second
}

job_write job 6 4 0
train_alone job
compose_up compose.yaml compose.standby.yaml compose.gpu.yaml
database_start
service_start bucket
until_true is_healthy bucket
service_start broker
until_true is_healthy broker
second_start
service_start house
service_start worker
until_true worker_has 0=cpu 1=cuda
job_until job worker_is_paid

finish TERM broker
address=tcp://second:7700
job_wait
rm -r "$dir/fetched"
same_params "the second broker has the first one's job"
job_write other 7 4 0
train_alone other
job_until other true
templates_all_ran compose_standby
