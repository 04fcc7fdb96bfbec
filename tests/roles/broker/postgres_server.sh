# shellcheck shell=sh disable=SC2012,SC2034
# Functions that run a real PostgreSQL server on the loopback during a test:
#
#   postgres_start FOLDER   starts an empty database at $postgres_url, or exits with 77 if
#                           PostgreSQL is not installed; a second call restarts the same database
#   postgres_stop [MODE]    MODE is "fast", or "immediate" to imitate a power cut
#   replica_start           starts a streaming replica; $postgres_both is a URL with both servers
#   replica_lag             stops the replica from receiving anything more
#   replica_promote         kills the primary, and promotes the replica
set -u
postgres_bin=${GM_POSTGRES_BIN:-$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)}
postgres_data=
replica_data=

# Runs a command as the user postgres if we are root, since PostgreSQL refuses to run as root.
as_postgres() {
    if [ "$(id -u)" -eq 0 ]; then
        setpriv --reuid=postgres --regid=postgres --clear-groups "$@"
    else
        "$@"
    fi
}

postgres_port_from() { # PORT: the first free one
    while grep -q "^ *[0-9]*: [0-9A-F]*:$(printf %04X "$1") " /proc/net/tcp; do
        set -- $(($1 + 1))
    done
    echo "$1"
}

server_start() { # DATA PORT
    (cd / && as_postgres "$postgres_bin/pg_ctl" -D "$1" -l "$1/log" -w -s start \
        -o "-p $2 -c listen_addresses=127.0.0.1 -c unix_socket_directories=") ||
        { cat "$1/log" && exit 1; }
}

server_stop() { # DATA MODE
    [ ! -f "$1/postmaster.pid" ] || (cd / && as_postgres "$postgres_bin/pg_ctl" -D "$1" -m "$2" -w -s stop)
}

server_ask() { # PORT SQL
    "$postgres_bin/psql" -XAtq -c "$2" "postgres://gradmill@127.0.0.1:$1/postgres"
}

server_await() { # PORT CONDITION
    until [ "$(server_ask "$1" "SELECT $2")" = t ]; do
        sleep 0.05
    done
}

postgres_start() {
    if [ ! -x "$postgres_bin/postgres" ]; then
        echo "SKIPPED: no PostgreSQL server here (apt-get install postgresql)"
        exit 77
    fi
    if [ -z "$postgres_data" ]; then
        postgres_data=$1/postgres
        postgres_port=$(postgres_port_from $((20000 + $$ % 10000)))
        postgres_url=postgres://gradmill@127.0.0.1:$postgres_port/postgres
        chmod 711 "$1"
        mkdir "$postgres_data"
        [ "$(id -u)" -ne 0 ] || chown postgres "$postgres_data"
        (cd / && as_postgres "$postgres_bin/initdb" -D "$postgres_data" -U gradmill --auth=trust --no-sync \
            --locale=C --encoding=UTF8) >"$1/initdb.log" 2>&1 || { cat "$1/initdb.log" && exit 1; }
    fi
    server_start "$postgres_data" "$postgres_port"
}

postgres_stop() { server_stop "$postgres_data" "${1:-fast}"; }

# After a promotion the new replica takes the folder and the port of the dead primary.
replica_start() {
    if [ -z "$replica_data" ]; then
        replica_data=$postgres_data-2
        replica_port=$(postgres_port_from $((postgres_port + 1)))
        postgres_both=postgres://gradmill@127.0.0.1:$postgres_port,127.0.0.1:$replica_port/postgres
    fi
    rm -rf "$replica_data"
    mkdir -m 700 "$replica_data"
    [ "$(id -u)" -ne 0 ] || chown postgres "$replica_data"
    (cd / && as_postgres "$postgres_bin/pg_basebackup" -h 127.0.0.1 -p "$postgres_port" -U gradmill \
        -D "$replica_data" --checkpoint=fast --write-recovery-conf --no-sync) || exit 1
    server_start "$replica_data" "$replica_port"
}

replica_stop() { [ -z "$replica_data" ] || server_stop "$replica_data" immediate; }

replica_lag() {
    server_await "$replica_port" \
        "pg_last_wal_replay_lsn() >= '$(server_ask "$postgres_port" 'SELECT pg_current_wal_flush_lsn()')'"
    server_ask "$replica_port" "ALTER SYSTEM SET primary_conninfo = ''"
    server_ask "$replica_port" 'SELECT pg_reload_conf()' >/dev/null
    server_await "$postgres_port" 'NOT EXISTS (SELECT FROM pg_stat_replication)'
}

replica_promote() {
    postgres_stop immediate
    server_ask "$replica_port" 'SELECT pg_promote()' >/dev/null
    set -- "$postgres_data" "$postgres_port"
    postgres_data=$replica_data postgres_port=$replica_port replica_data=$1 replica_port=$2
}
