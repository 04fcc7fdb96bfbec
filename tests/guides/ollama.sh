# shellcheck shell=sh disable=SC2154 # reader.sh sets $dir, $port and $sources
# Extends reader.sh with the real Ollama, and with Gradmill's Python package in an environment
# without PyTorch.
if [ ! -x build-ollama/bin/ollama ] || [ ! -x build-python/bin/python ]; then
    echo "SKIPPED: this needs Ollama and build-python (scripts/install-deps --all-tests)"
    exit 77
fi
# shellcheck source=tests/guides/reader.sh
. tests/guides/reader.sh

ollama_answers() { ollama list >/dev/null 2>&1; }

# ollama_open GRADMILL LIBRARY: calls reader_open, and starts Ollama's server on the loopback.
ollama_open() {
    GRADMILL_LIBRARY=$(realpath "$2")
    reader_open "$1"
    trap 'ollama_stop; reader_stop; market_close' EXIT
    ln -s "$sources/build-ollama/bin/ollama" "$sources"/tests/python/bin/* "$dir/bin/"
    export GRADMILL_LIBRARY OLLAMA_HOST="127.0.0.1:$port" OLLAMA_MODELS="$dir/models" OLLAMA_NO_CLOUD=1
    export no_proxy="127.0.0.1${no_proxy:+,$no_proxy}"
    HOME=$dir ollama serve >"$dir/ollama.log" 2>&1 &
    ollama=$!
    until_true ollama_answers
}

# Stops Ollama gracefully, since it only then ends its runner processes. The script's exit code is
# preserved.
ollama_stop() {
    ollama_status=$?
    set +e
    kill "$ollama"
    wait "$ollama"
    return $ollama_status
}
