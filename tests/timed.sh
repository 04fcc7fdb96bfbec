#!/bin/sh
# Runs a test and records its CPU time, which ctest does not measure. Unlike the wall time, it hardly depends on what
# runs beside the test.
#
#   timed.sh FILE COMMAND...
file=$1
shift
"$@"
code=$?
times >"$file"
exit $code
