#!/bin/sh
# published.sh TOKENS: compares our token ids for published vocabularies with those of Hugging
# Face's tokenizers. The test is skipped without tokenizers and huggingface_hub
# (scripts/install-deps --all-tests), or without a network.
set -eu
python=build-hub/bin/python
if ! $python -c 'import tokenizers, huggingface_hub' 2>/dev/null; then
    echo "SKIPPED: $python cannot import tokenizers and huggingface_hub"
    exit 77
fi
$python tests/foundations/text/make.py --published "$1"
