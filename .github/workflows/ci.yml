name: CI

# Every change gets the core. The pieces of the release run are started by hand.
on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:
    inputs:
      arguments:
        description: The arguments of .ci/run, such as "release 3"
        default: core
      seed:
        description: The seed of an earlier run

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 200 # .ci/run ends earlier, and names what hangs
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade test and the API check build the releases from history
          persist-credentials: false
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x" # tools/packages needs a later release than go.mod
          cache-dependency-path: "**/go.sum"
      - uses: actions/setup-node@v4
        with:
          node-version-file: console/package.json
      - uses: mamba-org/setup-micromamba@v2 # for Kubernetes, Helm 4, etcdctl and SeaweedFS
        if: github.event_name == 'workflow_dispatch' # the core needs none of them
        with:
          init-shell: none

      # The image has nginx without this module, so .ci/needs would not install it.
      - run: sudo apt-get update -qq && sudo apt-get install -y -qq libnginx-mod-stream

      # Power cuts, full disks, namespaces and packages need root.
      - name: Run .ci/run as root
        env:
          ARGUMENTS: ${{ inputs.arguments || 'core' }}
          CI_SEED: ${{ inputs.seed }}
          CI_STRICT: 1
        run: |
          read -ra arguments <<<"$ARGUMENTS"
          sudo git config --system --add safe.directory '*'
          sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" .ci/run "${arguments[@]}"

      - name: Give the logs and the caches back to the runner
        if: always()
        run: sudo chown -R "$USER" . "$(go env GOCACHE)" "$(go env GOMODCACHE)"
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: |
            bin/ci
            **/testdata/fuzz
