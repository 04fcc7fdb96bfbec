# shellcheck shell=sh
# Helpers that unpack the Windows zip as a user would. The tests that use them run from the root of
# the sources.
#
#   zip_open ZIP FOLDER    sets $unpacked, and $exe to a command that runs its gradmill.exe
#   windows_path PATH      prints an absolute path with its drive and backslashes

# Use Wine unless this is a real Windows, where Git Bash has cygpath.
wine=$PWD/tests/windows/wine
! command -v cygpath >/dev/null || wine=

# Hide OpenCL. Once PoCL is loaded, it takes over the signal by which Wine completes a connection,
# and a worker never reaches its broker.
export OCL_ICD_VENDORS=/dev/null

zip_open() {
    mkdir "$2/Prógram fïles"
    archive=$(realpath "$1")
    (cd "$2/Prógram fïles" && cmake -E tar xf "$archive") || exit 1
    unpacked=$(echo "$2/Prógram fïles"/gradmill-*)
    exe=$2/windows
    printf '#!/bin/sh\nexec %s "%s" "$@"\n' "${wine:+"'$wine'"}" "$unpacked/gradmill.exe" >"$exe"
    chmod +x "$exe"
}

windows_path() {
    if [ -n "$wine" ]; then printf 'Z:%s\n' "$1" | tr / '\134'; else cygpath -w "$1"; fi
}
