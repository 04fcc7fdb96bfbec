# shellcheck shell=sh disable=SC2034 # The packers use these variables.
# What an archive takes from the source tree, which is the current folder. This sets $commit, and $epoch to its time.

# Owned by another user, as after sudo, the tree is still the one we were asked to pack.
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
    # What git does not know, such as a data set somebody fetched, is not ours to ship.
    { tree_git ls-files examples || find examples -type f ! -name '*.npy'; } | while read -r file; do
        mkdir -p "$1/$(dirname "$file")"
        cp "$file" "$1/$file"
    done
}
