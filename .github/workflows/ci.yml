# The tests that need only Rust. `.ci/run` adds the firmware, the browsers and the linters.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: cargo test --locked --no-fail-fast

  deny:
    strategy:
      fail-fast: false
      matrix:
        manifest: [Cargo.toml, embedded-example/boards/Cargo.toml]
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v5
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          manifest-path: ${{ matrix.manifest }}
          command: check advisories licenses sources
