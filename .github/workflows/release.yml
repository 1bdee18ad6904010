# A pushed tag publishes a release. A manual run is a rehearsal, which builds the same files and publishes nothing.
name: Release

on:
  push:
    tags: ["v[0-9]*"]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Compare the versions
        run: cells/package/release check
      - name: Check the tag and its release notes
        if: github.event_name == 'push'
        run: cells/package/release check --tag "$GITHUB_REF_NAME"
      - name: Check that the commit is on main
        if: github.event_name == 'push'
        run: git merge-base --is-ancestor HEAD origin/main

  ci:
    needs: check
    if: github.event_name == 'push'
    uses: ./.github/workflows/ci.yml

  # The build restores no cache, so that a release depends on no earlier run.
  build:
    name: build (${{ matrix.architecture }})
    needs: check
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 240
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: .github/prepare-runner
      - name: Build the packages, and post a message with the archive and the Debian package
        run: .github/container/run cells/package/release build
      - name: Start the image's binary
        run: |
          image=$(docker load --quiet --input target/container/package/waggle-*.oci.tar | sed -n 's/^Loaded image: //p')
          docker run --rm --network none "$image" --version
      - uses: actions/upload-artifact@v7
        with:
          name: packages-${{ matrix.architecture }}
          path: target/container/package
          if-no-files-found: error
          compression-level: 0
          overwrite: true
          retention-days: 7

  assemble:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: packages-*
          path: target/builds
      - run: >-
          cells/package/release assemble target/release-files
          --amd64 target/builds/packages-amd64 --arm64 target/builds/packages-arm64
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: target/release-files
          if-no-files-found: error
          compression-level: 0
          overwrite: true
          retention-days: 7

  # Only this job may write. It runs no code of Waggle's dependencies.
  publish:
    needs: [ci, assemble]
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: target/release-files
      - env:
          GH_TOKEN: ${{ github.token }}
          REPOSITORY: ${{ github.repository }}
          REGISTRY_AUTH_FILE: ${{ runner.temp }}/registry.json
        run: |
          skopeo login --username "$GITHUB_ACTOR" --password-stdin ghcr.io <<<"$GH_TOKEN"
          cells/package/release publish target/release-files --tag "$GITHUB_REF_NAME" \
            --repository "$GITHUB_SERVER_URL/$REPOSITORY" --image "ghcr.io/$REPOSITORY"
