# Runs the first two tiers of tests on Debian 12. .ci/run installs what it needs; tests/README.md describes the run.
name: tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      # Tests create network namespaces and mount small file systems. --init reaps the servers that daemonize.
      options: --privileged --init
    defaults:
      run:
        shell: bash
    steps:
      - name: Install what the checkout and micromamba need
        run: apt-get update -q && apt-get install -yq --no-install-recommends bzip2 ca-certificates curl git xz-utils zstd

      # The linters and the upgrade test need the history.
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false

      # .ci/run installs Redis 8, Valkey and MinIO with it. With CI=true, a test that is skipped for want of them fails the run.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba

      - name: Install GCC 16 and CMake 4.4
        run: tools/install-toolchain /usr/local

      - uses: actions/setup-node@v4
        with:
          node-version: 26

      - name: Run tests/run and then tests/run extended
        env:
          # Tests of the last tier run too if their files differ from this commit.
          CAIRN_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
        run: |
          git config --global --add safe.directory "$PWD"
          # Older sanitizers cannot start with the runner's 32 bits of address randomization.
          echo 28 >/proc/sys/vm/mmap_rnd_bits
          bash .ci/run

      - name: Keep the logs and the times
        if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v4
        with:
          name: logs
          path: build/logs
