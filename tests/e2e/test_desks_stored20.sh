#!/bin/sh
# Runs test_desks_stored.sh on a saved database of store version 20.
sample=store20-partitions
credits=999.999993615
# shellcheck source=tests/e2e/test_desks_stored.sh
. "$(dirname "$0")/test_desks_stored.sh"
