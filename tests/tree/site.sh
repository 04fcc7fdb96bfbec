#!/bin/sh
# Builds the manual's site as `./run docs` does, and checks it.
set -eu
python=build-zensical/bin/python
[ -x "$python" ] || { echo "Zensical is missing: scripts/install-deps --docs"; exit 77; }
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
"$python" scripts/docs_site.py "$work/site"
"$python" tests/tree/site_check.py "$work/site"
