#!/bin/sh
# Packing twice gives the same bytes, whoever packs under whatever umask and clock settings; and the
# sum beside the archive is its own.
#
#   same_bytes.sh PROGRAM LINKER-MAP FOLDER-OF-THE-ARCHIVE
set -eu
. tests/dist/lib.sh
archive_find "$3"
(cd "$3" && sha256sum -c --quiet ./*.sha256) || fail "the sum beside the archive is not its own"

(umask 077 && TZ=Asia/Tokyo LC_ALL=C.UTF-8 packaging/pack "$1" "$2" "$work/again" >/dev/null)
cmp "$archive" "$work/again/${archive##*/}" || fail "packed again, the archive has other bytes"

tar -tvzf "$archive" >"$work/list"
grep -q '^-rwxr-xr-x 0/0 .*/bin/gradmill$' "$work/list" || fail "bin/gradmill is not as it should be"
if grep -v ' gradmill-[^/]*/' "$work/list"; then fail "something lies outside the archive's one folder"; fi
if grep -vE '^([d-](rwxr-xr-x|rw-r--r--)|lrwxrwxrwx) 0/0 ' "$work/list"; then fail "another mode or owner than expected"; fi
for file in include/gradmill.h lib/libgradmill.so.0 lib/pkgconfig/gradmill.pc lib/cmake/gradmill/gradmill-config.cmake; do
    grep -q "/$file" "$work/list" || fail "$file is missing"
done
# Licences come from the packages, and all that was linked is named.
for library in sodium nng mbedtls hwloc sqlite3 jansson cbor md yaml; do
    grep -q "/licences/lib$library.*\.txt$" "$work/list" || fail "the licence of $library is missing"
done
grep -q '/licences/zlib1g.*\.txt$' "$work/list" || fail "the licence of zlib is missing"
# Who has a GPU learns which driver it takes.
tar -xzOf "$archive" --wildcards '*/share/doc/gradmill/BUILD' >"$work/build"
grep -qE '^CUDA kernels: (none |.*sm_.* \(nvcc [0-9.]+: NVIDIA driver ([0-9]+|of CUDA [0-9.]+) or later\)$)' "$work/build" ||
    { cat "$work/build"; fail "BUILD does not say which driver the kernels take"; }
