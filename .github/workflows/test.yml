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
      image: rust:1.95-bookworm
      options: --privileged --init --cgroupns=host --tmpfs /run:exec --volume /root/.cache
    steps:
      - uses: actions/checkout@v4
        with:
          # The compatibility tests read earlier releases from the history.
          fetch-depth: 0
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
        env:
          XDG_CACHE_HOME: /root/.cache
          HACLUSTER_LAB_CACHE: /root/.cache/hacluster-lab
