#!/bin/sh
# Checks that each cloud service's own tool accepts its template in examples/cloud/. All traffic
# stays on the loopback interface.
set -eu
sources=$PWD
[ -x build-skypilot/bin/python ] || { echo "the services' tools are not here: scripts/install-deps --all-tests"; exit 77; }
HOME=$(mktemp -d)
trap 'rm -rf "$HOME"' EXIT
cd "$HOME"
unset XDG_CONFIG_HOME XDG_CACHE_HOME HTTP_PROXY http_proxy
export INVITATION="gradmill join 'broker 00 at wss://a invitation 11'" SKYPILOT_DISABLE_USAGE_COLLECTION=1 VASTAI_NO_UPDATE_CHECK=1
for name in skypilot:skypilot dstack:dstack vast:vast salad:vast; do
    "$sources/build-${name#*:}/bin/python" "$sources/tests/e2e/cloud.py" check "${name%:*}"
    echo "ok: ${name%:*}"
done
