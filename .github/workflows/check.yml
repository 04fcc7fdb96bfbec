# What every change must pass. actionlint accepts this workflow, but it has not run on GitHub.
name: check
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: check-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: buildpack-deps:bookworm-scm # Debian 12 with git
      options: --privileged --init # tests make network namespaces and mounts, and kill processes
    env: # The checkout belongs to the runner's user, and the container runs as root.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the linters read what has changed since an earlier commit
          persist-credentials: false
      - run: ./run check --landing
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs
          path: build/check/
