#!/bin/sh
# actionlint accepts the workflows, and their only commands are calls of ./run.
set -eu
PATH=$PATH:$PWD/build-actionlint/bin
command -v actionlint >/dev/null || { echo "actionlint is missing: scripts/install-deps --slow-tests, with micromamba"; exit 77; }
actionlint .github/workflows/*.yml
! grep -H ' run:' .github/workflows/*.yml | grep -v ' run: \./run [^;&|]*$'
