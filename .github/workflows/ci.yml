# Both tiers of tests. docs/internals/releasing.md describes the workflows.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

# A push to a pull request cancels its earlier run. Every other run has a group of its own.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .github/prepare-runner
      - uses: actions/cache@v5
        with:
          path: target/container/cache
          key: dependencies-${{ hashFiles('rust-toolchain.toml', 'Cargo.toml', '**/Cargo.lock') }}
          restore-keys: dependencies-
      - run: .github/container/run --privileged .ci/run
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ github.run_attempt }}
          path: target/container/logs
          retention-days: 14
