# Not tried yet: nobody has pushed a tag. Builds the binary for production and the one with the demo, with checksums,
# and the wheels. They are attached to the GitHub release. Nothing is uploaded to PyPI.
name: release
on:
  push: { tags: ['v*'] }

permissions: { contents: write }

jobs:
  release:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: taiki-e/create-gh-release-action@v1
        with: { changelog: CHANGELOG.md, token: '${{ secrets.GITHUB_TOKEN }}' }

  binaries:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, os: ubuntu-22.04 }
          - { target: aarch64-unknown-linux-gnu, os: ubuntu-22.04-arm }
          - { target: x86_64-unknown-linux-musl, os: ubuntu-latest }
          - { target: aarch64-unknown-linux-musl, os: ubuntu-latest }
          - { target: x86_64-apple-darwin, os: macos-latest }
          - { target: aarch64-apple-darwin, os: macos-latest }
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@stable
        with: { targets: '${{ matrix.target }}' }
      - name: for production
        uses: taiki-e/upload-rust-binary-action@v1
        with:
          bin: unstuck
          target: ${{ matrix.target }}
          profile: dist
          no-default-features: true
          archive: unstuck-$tag-$target
          checksum: sha256
          include: README.md,CHANGELOG.md,LICENSE,LICENSE-APACHE,unstuck.example.toml
          token: ${{ secrets.GITHUB_TOKEN }}
      - name: with the demo
        uses: taiki-e/upload-rust-binary-action@v1
        with:
          bin: unstuck
          target: ${{ matrix.target }}
          profile: dist
          archive: unstuck-demo-$tag-$target
          checksum: sha256
          include: README.md,CHANGELOG.md,LICENSE,LICENSE-APACHE,LICENSE-POSTGRESQL,unstuck.example.toml
          token: ${{ secrets.GITHUB_TOKEN }}

  wheels:
    needs: release
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, os: ubuntu-latest, manylinux: '2_28' }
          - { target: aarch64-unknown-linux-gnu, os: ubuntu-24.04-arm, manylinux: '2_28' }
          - { target: x86_64-unknown-linux-musl, os: ubuntu-latest, manylinux: musllinux_1_2 }
          - { target: aarch64-unknown-linux-musl, os: ubuntu-latest, manylinux: musllinux_1_2 }
          - { target: x86_64-apple-darwin, os: macos-latest, manylinux: auto }
          - { target: aarch64-apple-darwin, os: macos-latest, manylinux: auto }
    runs-on: ${{ matrix.os }}
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@stable
        with: { targets: '${{ matrix.target }}' }
      - name: collect the licences of the crates
        run: mkdir -p target && .ci/licences >target/licences-of-crates.txt
      # The profile and the features come from pyproject.toml.
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: ${{ matrix.manylinux }}
          args: --out target/wheels
      - name: attach the wheel to the release
        run: gh release upload "$GITHUB_REF_NAME" target/wheels/*.whl
        env: { GH_TOKEN: '${{ secrets.GITHUB_TOKEN }}' }
