#!/bin/sh
# Builds the last stage of docker/Dockerfile from the release archive, on a base image made by
# debootstrap, and checks that the worker in it finishes a job. With chroot isolation no container
# engine is needed, and no image is pulled.
#
#   image.sh FOLDER-OF-THE-ARCHIVE GRADMILL
[ "$(id -u)" -eq 0 ] || { echo "only root can make a root folder of its own"; exit 77; }
for tool in buildah debootstrap; do
    command -v $tool >/dev/null || { echo "$tool is not installed"; exit 77; }
done
unshare --mount true || { echo "buildah needs a mount namespace"; exit 77; }
export GM_E2E_PATIENCE_S="${GM_E2E_PATIENCE_S:-1100}" BUILDAH_ISOLATION=chroot
# shellcheck source=tests/e2e/market.sh
. tests/e2e/market.sh
market_open "$2"

buildah() { command buildah --root "$dir/images/store" --runroot "$dir/images/run" --storage-driver vfs "$@"; }
build() { buildah build --pull-never "$@" >>"$dir/build.log" 2>&1; }
mkdir "$dir/images"
mount -t tmpfs tmpfs "$dir/images" || fail "there is no file system for the images"
mounted=$dir/images

# The Dockerfile's compile stage is not built here, but its build context must reveal the Git
# commit.
if [ -d .git ]; then
    printf 'FROM scratch\nCOPY . /\n' >"$dir/context"
    build -f "$dir/context" --output "$mounted/context" . || fail "the context cannot be copied"
    cmake -DSOURCE="$mounted/context" -DOUT="$dir/commit.c" -P src/features/call/commit.cmake
    grep -q "\"$(git rev-parse --short=12 HEAD)\"" "$dir/commit.c" || fail "the image would not know its commit"
fi

base=$(buildah from scratch) || fail "buildah makes no container"
mirror=$(apt-get indextargets --format "\$(REPO_URI)" | head -n 1)
debootstrap --variant=minbase bookworm "$(buildah mount "$base")" "$mirror" >"$dir/base.log" || fail "$mirror gave no base"
buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$base"
buildah commit --quiet --rm "$base" docker.io/library/debian:12-slim >/dev/null || fail "the base is not stored"

mkdir -p "$mounted/build/opt/gradmill"
tar -xzf "$1"/gradmill-*-linux-*.tar.gz -C "$mounted/build/opt/gradmill" --strip-components 1 || fail "no archive"
awk '/^FROM /{ stage = "" } { stage = stage $0 "\n" } END { printf "%s", stage }' docker/Dockerfile >"$dir/Dockerfile"
build -f "$dir/Dockerfile" --build-context build="$mounted/build" -t gradmill docker || fail "the image is not built"

container=$(buildah from --pull-never localhost/gradmill) || fail "the image gives no container"
entrypoint=$(buildah inspect --format '{{index .OCIv1.Config.Entrypoint 0}}' "$container")
within() { buildah run --cap-drop ALL "$container" -- "$@"; }
[ "$(within id -u)" = 10001 ] || fail "the image runs as another user"
for library in libOpenCL.so.1 libclblast.so.1 libcurl.so.4 libmicrohttpd.so.12 libpq.so.5; do
    within /sbin/ldconfig -p | grep -F "$library " >/dev/null || fail "the image lacks $library"
done

# The container will be the broker's only worker, so the job ends only if that worker works.
job_write job 20 2 0
train_alone job
# shellcheck disable=SC2119 # none of the arguments
broker_start
job_submit job
buildah copy --quiet --chown gradmill "$container" "$dir/house.key" "$dir/broker.key.pub" house/ || fail "no keys"
within "$entrypoint" worker --key house/house.key --broker "$address" --broker-key house/broker.key.pub \
    --device all --priority normal --exit-when-idle 10s --for 5m >"$dir/worker.log" 2>&1 || fail "the worker has failed"
job_over || fail "the worker has left the job unfinished"
same_params "a worker in the image"
