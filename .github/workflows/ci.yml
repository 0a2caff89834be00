# SPDX-License-Identifier: BSD-2-Clause
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  quick: # without root
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some linters check only new code
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make lint
      - run: make test-quick

  full: # containers, packet filter and the docker CLI
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the version is derived from tags
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo --preserve-env=PATH,HOME .ci/run
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: tests
          path: bin/tests*

  upgrade:
    runs-on: ubuntu-latest
    timeout-minutes: 100
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the releases are built from the history
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo --preserve-env=PATH,HOME make upgrade-test

  race:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo --preserve-env=PATH,HOME scripts/debian-setup
      - run: sudo --preserve-env=PATH,HOME make test-race

  freebsd-build:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    strategy:
      matrix:
        arch: [amd64, arm64]
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: make package ARCH=${{ matrix.arch }}
      - uses: actions/upload-artifact@v4
        with:
          name: package-${{ matrix.arch }}
          path: dist/*.pkg

  freebsd:
    runs-on: ubuntu-latest
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        release: ["14.4", "15.1"] # packages are built for supported releases only
        target: [test, test-long]
    steps:
      - uses: actions/checkout@v4
      - uses: vmactions/freebsd-vm@v1
        with:
          release: ${{ matrix.release }}
          usesh: true
          cache-after-prepare: true # boots again after prepare, which resource limits need
          prepare: echo 'kern.racct.enable="1"' >>/boot/loader.conf
          run: |
            set -e
            sysctl kern.racct.enable | grep ': 1$' # or the tests of limits would be skipped
            env SATLD_TREE="$PWD" sh packaging/freebsd/guest-setup
            make ${{ matrix.target }} FREEBSD_FLAGS=-D
