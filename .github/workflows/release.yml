# For a version's tag, runs all checks, and attaches the archives, the Debian packages, the wheels and the licences to a draft
# release. The draft is published only if all of that succeeds. Nothing is uploaded to a registry.
name: release
on:
  push: { tags: ['v*'] }

permissions: { contents: write }

jobs:
  checks:
    uses: ./.github/workflows/ci.yml
    permissions: { contents: read }

  draft:
    needs: checks
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
      - name: the tag names the version in Cargo.toml
        run: |
          package_id=$(cargo pkgid --locked -p unstuck)
          test "$GITHUB_REF_NAME" = "v${package_id##*[#@]}"
      - name: collect the licences of the crates
        run: .ci/licences all >licences-of-crates.txt
      - uses: taiki-e/create-gh-release-action@v1
        with: { changelog: CHANGELOG.md, draft: true, token: '${{ secrets.GITHUB_TOKEN }}' }
      - name: attach the licences to the release
        run: gh release upload "$GITHUB_REF_NAME" LICENSE LICENSE-APACHE LICENSE-POSTGRESQL licences-of-crates.txt
        env: { GH_TOKEN: '${{ secrets.GITHUB_TOKEN }}' }

  binaries:
    needs: draft
    strategy:
      fail-fast: false
      matrix:
        include:
          # The container keeps the required glibc at 2.35, whatever the runner has.
          - { target: x86_64-unknown-linux-gnu, os: ubuntu-24.04, container: 'buildpack-deps:jammy' }
          - { target: aarch64-unknown-linux-gnu, os: ubuntu-24.04-arm, container: 'buildpack-deps:jammy' }
          - { target: x86_64-unknown-linux-musl, os: ubuntu-latest }
          - { target: aarch64-unknown-linux-musl, os: ubuntu-latest }
          - { target: x86_64-apple-darwin, os: macos-latest }
          - { target: aarch64-apple-darwin, os: macos-latest }
    runs-on: ${{ matrix.os }}
    container: ${{ matrix.container }}
    steps:
      - name: prepare the container
        if: matrix.container
        run: |
          apt-get update && apt-get install -y gh jq python3
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
        with: { targets: '${{ matrix.target }}' }
      - name: collect the licences of the crates
        run: mkdir -p target && .ci/licences '${{ matrix.target }}' >target/licences-of-crates.txt
      - name: for production
        uses: taiki-e/upload-rust-binary-action@v1
        with:
          bin: unstuck
          package: unstuck
          locked: true
          target: ${{ matrix.target }}
          profile: dist
          no-default-features: true
          archive: unstuck-$tag-$target
          checksum: sha256
          include: README.md,CHANGELOG.md,LICENSE,LICENSE-APACHE,target/licences-of-crates.txt,unstuck.example.toml
          token: ${{ secrets.GITHUB_TOKEN }}
      - name: with the demo
        uses: taiki-e/upload-rust-binary-action@v1
        with:
          bin: unstuck
          package: unstuck
          locked: true
          target: ${{ matrix.target }}
          profile: dist
          archive: unstuck-demo-$tag-$target
          checksum: sha256
          include: README.md,CHANGELOG.md,LICENSE,LICENSE-APACHE,LICENSE-POSTGRESQL,target/licences-of-crates.txt,unstuck.example.toml
          token: ${{ secrets.GITHUB_TOKEN }}

  debian:
    needs: draft
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.os }}
    # A package needs a glibc at least as new as the one that it was built with.
    container: buildpack-deps:jammy
    steps:
      - name: prepare the container
        run: |
          apt-get update && apt-get install -y gh jq python3
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - uses: dtolnay/rust-toolchain@1.100.1
      - run: .ci/package
      - name: attach both packages and their checksums to the release
        run: |
          cp target/debian/*.deb .
          for package in *.deb; do sha256sum "$package" >"$package.sha256"; done
          gh release upload "$GITHUB_REF_NAME" ./*.deb ./*.deb.sha256
        env: { GH_TOKEN: '${{ secrets.GITHUB_TOKEN }}' }

  wheels:
    needs: draft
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
      - uses: dtolnay/rust-toolchain@1.100.1
        with: { targets: '${{ matrix.target }}' }
      - name: collect the licences of the crates
        run: mkdir -p target && .ci/licences '${{ matrix.target }}' >target/licences-of-crates.txt
      # The profile and the features come from pyproject.toml.
      - uses: PyO3/maturin-action@v1
        with:
          target: ${{ matrix.target }}
          manylinux: ${{ matrix.manylinux }}
          args: --out target/wheels
      - name: attach the wheel to the release
        run: gh release upload "$GITHUB_REF_NAME" target/wheels/*.whl
        env: { GH_TOKEN: '${{ secrets.GITHUB_TOKEN }}' }

  publish:
    needs: [binaries, debian, wheels]
    runs-on: ubuntu-latest
    steps:
      - run: gh release edit "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft=false
        env: { GH_TOKEN: '${{ secrets.GITHUB_TOKEN }}' }
