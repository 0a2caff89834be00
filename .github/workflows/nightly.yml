# SPDX-License-Identifier: BSD-2-Clause
name: nightly
on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:
permissions:
  contents: read

jobs:
  sweep: # new seeds; the tests of a change use fixed ones
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo --preserve-env=PATH,HOME make -k sweep SEEDS=1000
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: sweep
          path: |
            bin/tests
            **/testdata/rapid
