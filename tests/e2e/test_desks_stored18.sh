#!/bin/sh
# The same as test_desks_stored.sh, of a store 18.
sample=store18-partitions
credits=999.999993615
# shellcheck source=tests/e2e/test_desks_stored.sh
. "$(dirname "$0")/test_desks_stored.sh"
