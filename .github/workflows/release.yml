# Builds a tag's files as artifacts of the run, and publishes nothing. actionlint accepts this workflow, but it
# has not run on GitHub.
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
      - run: ./run ${{ matrix.verb }} --cuda
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.verb }}
          path: dist/
          if-no-files-found: error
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
