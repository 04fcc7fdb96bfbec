#!/bin/sh
# clients.sh GRADMILL LIBRARY: DSPy and LiteLLM fine-tune through the server, by the manual's recipes.
if [ ! -x build-clients/bin/python ]; then
    echo "SKIPPED: build-clients/ is missing (scripts/install-deps --all-tests)"
    exit 77
fi
exec sh tests/python/run.sh "$1" "$2" tests/python/server/real_clients.py
