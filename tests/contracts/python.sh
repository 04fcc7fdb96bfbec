# shellcheck shell=sh
# Sourcing this file sets $python to a Python that has the Vyper compiler and an EVM. That is
# GM_EVM_PYTHON, the system's Python, or a virtual environment installed from PyPI. If none is
# available, the test is skipped.
has_evm() { "$1" -c 'import vyper, eth_tester, eth.vm' 2>/dev/null; }

python=${GM_EVM_PYTHON:-python3}
if ! has_evm "$python"; then
    python=build-evm/bin/python3
    if ! has_evm "$python"; then
        rm -rf build-evm
        python3 -m venv build-evm 2>/dev/null &&
            timeout 600 "$python" -m pip install -q --disable-pip-version-check --retries 1 \
                vyper==0.4.3 'eth-tester[py-evm]' 2>/dev/null
    fi
    has_evm "$python" || {
        echo "skipped: no EVM here, as python3-venv is missing or PyPI cannot be reached"
        exit 77
    }
fi
