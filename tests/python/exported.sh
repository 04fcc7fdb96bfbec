#!/bin/sh
# exported.sh GRADMILL LIBRARY PYTEST_ARGUMENT...: this is run.sh with the Python that has PyTorch.
export GM_TEST_PYTHON="${GM_PYTHON:-build-torch/bin/python}"
if ! "$GM_TEST_PYTHON" -c 'import importlib.util as u, sys
sys.exit(not all(map(u.find_spec, ["torch", "transformers", "peft", "timm", "datasets", "diffusers",
    "sentence_transformers", "pytest"])))'; then
    echo "SKIPPED: $GM_TEST_PYTHON lacks one of torch, transformers, peft, timm, datasets, diffusers, sentence-transformers and pytest"
    exit 77
fi
exec sh tests/python/run.sh "$@"
