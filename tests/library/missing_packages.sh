#!/bin/sh
# On a machine without our dependencies, CMake, and therefore `pip install`, must name all missing
# packages in one message.
#
#   missing_packages.sh CMAKE
set -eu
# shellcheck source=tests/dist/lib.sh
. tests/dist/lib.sh

if PKG_CONFIG_PATH='' PKG_CONFIG_LIBDIR=$work "$1" -S . -B "$work/build" -DCMAKE_FIND_ROOT_PATH="$work" \
    -DCMAKE_FIND_ROOT_PATH_MODE_INCLUDE=ONLY >"$work/log" 2>&1; then
    fail "CMake missed nothing"
fi
packages=$(sed -n 's/^libraries="\(.*\)"/\1/p' scripts/install-deps)
for package in ${packages:?}; do
    grep -q "apt-get install.* $package" "$work/log" || { cat "$work/log"; fail "$package is not named"; }
done
