#!/bin/sh
# Runs a test program against a temporary PostgreSQL server: postgres.sh PROGRAM
# shellcheck source=tests/roles/broker/postgres_server.sh
. "$(dirname "$0")/postgres_server.sh"
folder=$(mktemp -d)
trap 'postgres_stop; rm -rf "$folder"' EXIT
trap 'exit 1' INT TERM HUP
postgres_start "$folder"
# The tests run one at a time, because some of them change settings of the whole server.
CRITERION_JOBS=1 GM_POSTGRES_URL=$postgres_url "$1"
