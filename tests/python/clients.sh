#!/bin/sh
# clients.sh GRADMILL LIBRARY: checks that DSPy and LiteLLM can fine-tune through the OpenAI-style
# server, using the manual's examples.
if [ ! -x build-clients/bin/python ]; then
    echo "SKIPPED: build-clients/ is missing (scripts/install-deps --all-tests)"
    exit 77
fi
exec sh tests/python/run.sh "$1" "$2" tests/python/server/real_clients.py
