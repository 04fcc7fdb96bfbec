#!/bin/sh
# Runs test_desks_stored.sh on a database in version 16 of the broker's storage format.
sample=store16-partitions
credits=999.999993568
# shellcheck source=tests/e2e/test_desks_stored.sh
. "$(dirname "$0")/test_desks_stored.sh"
