# shellcheck shell=sh disable=SC2034 # The packers use these variables.
# The packing scripts source this file, from the root of the source tree. It sets $commit, and
# $epoch to the commit's time, and copies the documents that an archive includes.

# Runs git even if another user owns the source tree, as happens under sudo.
tree_git() {
    git -c safe.directory="$PWD" "$@" 2>/dev/null
}

if commit=$(tree_git rev-parse HEAD); then
    epoch=${SOURCE_DATE_EPOCH:-$(tree_git log -1 --format=%ct)}
    [ -z "$(tree_git status --porcelain)" ] || commit="$commit, modified"
else
    commit="not known"
    epoch=${SOURCE_DATE_EPOCH:-$(stat -c %Y CHANGELOG.md)}
fi

documents_copy() { # FOLDER
    cp README.md CHANGELOG.md LICENSE "$1/"
    mkdir "$1/bench"
    cp -R docs "$1/"
    cp -R bench/results "$1/bench/"
    # Ship only the examples that git tracks, and not files such as a downloaded dataset.
    { tree_git ls-files examples || find examples -type f ! -name '*.npy'; } | while read -r file; do
        mkdir -p "$1/$(dirname "$file")"
        cp "$file" "$1/$file"
    done
}

# Copies the proof on a GPU and the benchmark, but not the examples that they read.
gpu_scripts_copy() { # FOLDER
    cp --parents scripts/gpu-proof scripts/seeded_model.py bench/gpu/run bench/gpu/*.py bench/market/market.py "$1/"
}
