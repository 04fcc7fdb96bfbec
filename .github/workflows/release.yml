# Builds a tag's files, and attaches the packages to a draft release, which a person publishes. actionlint accepts
# this workflow, but it has not run on GitHub.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  packages:
    strategy:
      matrix:
        verb: [dist, wheel, windows]
    runs-on: ubuntu-24.04
    container: buildpack-deps:bookworm-scm # Debian 12 with git
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # for GCC and CMake
        with:
          init-shell: none
      - run: ./run ${{ matrix.verb }} --cuda
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.verb }}
          path: dist/
          if-no-files-found: error
  draft:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v6
        with:
          pattern: "{dist,wheel,windows}"
          merge-multiple: true
          path: dist/
      - run: ./run draft "$GITHUB_REF_NAME"
        env:
          GH_TOKEN: ${{ github.token }}
  image:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: ./run image
      - uses: actions/upload-artifact@v6
        with:
          name: image
          path: dist/
          if-no-files-found: error
