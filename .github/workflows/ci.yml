# Both workflows use the oldest supported Rust, which is `rust-version` in Cargo.toml.
name: checks
on:
  push: { branches: [main] }
  pull_request:
  schedule: [{ cron: '17 3 * * *' }]
  workflow_dispatch:
  workflow_call: # by release.yml, for a tag

permissions: { contents: read }

jobs:
  # Every change: lints, docs, quick tests, the demo without a terminal.
  # Every night, on request and for a tag, the deep tests follow on the same build.
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
        with: { components: 'clippy, rustfmt' }
      - uses: Swatinem/rust-cache@v2
      - run: sudo -E env "PATH=$PATH" .ci/run
      - if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
        run: sudo -E env "PATH=$PATH" .ci/deep

  # A tag ships binaries for macOS, so every change has to build there.
  macos:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
      - uses: Swatinem/rust-cache@v2
      - name: for production
        run: cargo run --locked -p unstuck --no-default-features -- --version
      - name: with the demo
        run: cargo run --locked -p unstuck -- --version
      - name: collect the licences of the crates
        run: .ci/licences >target/licences-of-crates.txt

  # Every night, on request and for a tag: the packages, PostgreSQL 14 and 18, and the soak test.
  release:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch' || github.ref_type == 'tag'
    runs-on: ubuntu-latest
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
      - uses: Swatinem/rust-cache@v2
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo -E env "PATH=$PATH" .ci/release
