name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 210
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test and the API check build the releases from history
      - uses: actions/setup-go@v5
        with:
          go-version-file: go.mod
      - run: .ci/run
