# This workflow has never run; only actionlint has checked it. The Makefile decides what is tested.
name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"

permissions:
  contents: read

jobs:
  make:
    name: make ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        target: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["explore"]'
          || '["check-rust", "check-sim", "check-web", "check-outside"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # Debian 12 has PostgreSQL 15. The privileged tests mount disks and create network namespaces.
      image: rust:1.100.1-bookworm
      options: --init --privileged
    env:
      # The tests run git as root, in a checkout that another user may own.
      GIT_CONFIG_COUNT: 1
      GIT_CONFIG_KEY_0: safe.directory
      GIT_CONFIG_VALUE_0: "*"
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: make prerequisites
      - run: make ${{ matrix.target }}

  platform:
    name: the README's commands on ${{ matrix.platform }}
    if: github.event_name != 'schedule'
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: macOS, runner: macos-15 }
          - { platform: Linux on ARM, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo build --locked
      - name: cargo run -- demo
        run: |
          cargo run --locked -- demo --data "$RUNNER_TEMP/demo" &
          trap 'kill $!' EXIT
          curl --silent --show-error --fail --retry 60 --retry-delay 2 --retry-connrefused http://127.0.0.1:4000/graphql \
            --json '{"query":"{ products(first: 1, where: {stock: {eq: 0}}) { nodes { stock } } }"}' | grep '"stock":0'
      - name: cargo test --workspace
        run: |
          ulimit -n 4096
          cargo test --workspace --locked --no-fail-fast
