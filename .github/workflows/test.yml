name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # The tests need Debian, and the lab needs namespaces, mounts and cgroups.
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --tmpfs /run:exec --volume /root/.cache
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests read earlier releases from the history.
          fetch-depth: 0
      - uses: actions/setup-python@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
        env:
          XDG_CACHE_HOME: /root/.cache
          HACLUSTER_LAB_CACHE: /root/.cache/hacluster-lab

  # The runner is both the control machine and the only node.
  ubuntu-node:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: rustup default 1.100
      - run: cargo build --locked
      - name: Remove the runner's own PostgreSQL
        run: |
          sudo apt-get update
          sudo DEBIAN_FRONTEND=noninteractive apt-get purge -y '?installed ?name(^postgresql)'
          sudo rm -rf /etc/postgresql /var/lib/postgresql
      - run: sudo apt-get install -y openssh-server jq
      - run: sudo tests/single-node --overwrite-this-machine target/debug/hacluster 16

  vagrant:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: rust:1.100-bookworm
      options: --privileged --init --cgroupns=host --tmpfs /run:exec --volume /root/.cache
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v6
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: tests/lab/lab prepare
      - run: cargo test --locked --test lab -- vagrant-docker
        env:
          HACLUSTER_LAB: full
          HACLUSTER_LAB_CACHE: /root/.cache/hacluster-lab

  # The test suite needs Linux, so this job runs the commands that need no node.
  macos:
    runs-on: macos-15
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: rustup default 1.100
      - run: cargo install --debug --locked --path .
      - name: Create secrets, validate an inventory and render a probe
        working-directory: ${{ runner.temp }}
        run: |
          cp "$GITHUB_WORKSPACE/inventories/lab.toml" cluster.toml
          hacluster secrets init
          hacluster validate
          hacluster render --probe node1
