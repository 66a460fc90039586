# Builds the archives and Debian packages for a tag such as v0.1.2, and uploads them as artifacts of the run.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04, ubuntu-24.04-arm]
    # The program needs a C library at least as new as this image's. A release is built without a cache.
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$PWD"
      - name: Check that the tag matches the version
        run: grep -xF "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - run: cargo xtask dist
      - name: Install the package and run the demo
        run: |
          apt-get update
          apt-get install --yes ./target/packages/*.deb
          dhlrs demo
      - run: sha256sum dhlrs* > SHA256SUMS
        working-directory: target/packages
      - uses: actions/upload-artifact@v4
        with:
          name: dhlrs-${{ github.ref_name }}-${{ runner.arch }}
          path: target/packages
          if-no-files-found: error
