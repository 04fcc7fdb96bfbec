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
      GM_CHECK_CACHE: /var/cache/gradmill-check
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the linters read what has changed since an earlier commit
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: ${{ env.GM_CHECK_CACHE }}
          key: check-${{ github.sha }}
          restore-keys: check-
      - uses: mamba-org/setup-micromamba@v2 # for GCC and CMake
        with:
          init-shell: none
      - run: ./run check --landing
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: logs
          path: build/check/
      - uses: actions/upload-artifact@v6
        with:
          name: windows
          path: build-windows/dist/*.zip
          if-no-files-found: error
  windows: # The zip that has just run under Wine, on the real system.
    needs: check
    runs-on: windows-2025
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v6
        with:
          name: windows
          path: dist
      - run: ./run check --zip dist/*.zip
        shell: bash
  ubuntu: # The README's two commands, as a user with sudo runs them.
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # for GCC and CMake
        with:
          init-shell: none
      - run: ./run demo
      - run: ./run check
  ubuntu-newest: # The same on Ubuntu 26.04, in a container.
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    container:
      image: buildpack-deps:resolute-scm
      options: --init
    env:
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2 # for GCC and CMake
        with:
          init-shell: none
      - run: ./run demo
      - run: ./run check
      - name: Fetch nvcc, and compile the kernels with this system's glibc and g++
        run: ./run portable 89 580
