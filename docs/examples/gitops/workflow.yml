# A GitHub Actions workflow. Copy it to .github/workflows/cluster.yml.
# Use it only in a private repository: a fork's pull request can change this file, and run its own code on the runner.
name: cluster

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 * * * *"

permissions:
  contents: read
  pull-requests: write

jobs:
  cluster:
    # The runner needs hacluster, the GitHub CLI and a route to the nodes.
    runs-on: self-hosted
    if: github.event_name != 'pull_request' || github.event.pull_request.head.repo.full_name == github.repository
    strategy:
      # Production is applied only after staging has succeeded.
      max-parallel: 1
      fail-fast: ${{ github.event_name == 'push' }}
      matrix:
        cluster: [staging, production]
    # The drift check has its own environment, so that it does not wait for required reviewers.
    environment: ${{ matrix.cluster }}${{ github.event_name == 'schedule' && '-drift' || '' }}
    concurrency: ${{ matrix.cluster }}-${{ github.event_name }}-${{ github.ref }}
    env:
      HACLUSTER_FILE: ${{ matrix.cluster }}.toml
      CI_SSH_KEY: ${{ secrets.CI_SSH_KEY }}
      SHOP_DATABASE_PASSWORD: ${{ secrets.SHOP_DATABASE_PASSWORD }}
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the warning about a missing commit needs the history

      - name: Plan
        if: github.event_name == 'pull_request'
        env:
          GH_TOKEN: ${{ github.token }}
          PULL_REQUEST: ${{ github.event.number }}
        run: |
          ./ci plan >"$RUNNER_TEMP/plan.md"
          gh pr comment "$PULL_REQUEST" --body-file "$RUNNER_TEMP/plan.md"

      - name: Apply
        if: github.event_name == 'push'
        run: ./ci apply

      - name: Check for drift
        if: github.event_name == 'schedule'
        run: ./ci drift
