# This workflow has never run; only actionlint has checked it.
# A tag such as v0.5.0, which must name the version of Cargo.toml, becomes a release with these files and their checksums:
# the .deb and the archive for Linux on both architectures, an archive for macOS, and the tarballs for npm.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: The tag names the version of Cargo.toml
        run: grep --line-regexp --fixed-strings "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml

  linux:
    name: make ${{ matrix.target }} on ${{ matrix.architecture }}
    needs: version
    strategy:
      matrix:
        include:
          # The simulator and the packages for npm are tested only on x86-64.
          - { architecture: x86-64, runner: ubuntu-24.04, target: packages }
          - { architecture: arm64, runner: ubuntu-24.04-arm, target: deb }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    # The binaries need a C library at least as new as this one.
    container: rust:1.100.1-bookworm
    env:
      # The packaging runs git as root, in a checkout that another user may own.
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
          package-manager-cache: false
      # Without it, the server would be built without a profile.
      - if: matrix.target == 'packages'
        run: rustup component add llvm-tools
      - run: SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) make ${{ matrix.target }}
      - name: The package installs, and its binary runs
        run: dpkg --install target/packages/*.deb && test "$(vivarium --version)" = "vivarium ${GITHUB_REF_NAME#v}"
      - uses: actions/upload-artifact@v7
        with:
          name: linux-${{ matrix.architecture }}
          path: target/packages/
          if-no-files-found: error

  macos:
    needs: version
    runs-on: macos-15
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install
      - run: cargo build --locked --profile dist
      - name: Pack the binary with its licence notices
        run: |
          name=vivarium-${GITHUB_REF_NAME#v}-aarch64-macos
          mkdir -p "target/$name/bin" target/packages
          cp target/dist/vivarium "target/$name/bin"
          test "$("target/$name/bin/vivarium" --version)" = "vivarium ${GITHUB_REF_NAME#v}"
          deploy/notices.py "target/$name/share/doc/vivarium"
          cp LICENSE "target/$name/share/doc/vivarium/copyright"
          tar -c --xz -f "target/packages/$name.tar.xz" -C target "$name"
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: target/packages/
          if-no-files-found: error

  publish:
    needs: [linux, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Publish the files and their checksums
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          # GitHub would rename the tilde in the .deb of a pre-release, and its checksum would then name no file.
          for file in *~*; do [ ! -e "$file" ] || mv "$file" "${file//\~/.}"; done
          sha256sum vivarium* > SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --title "Vivarium ${GITHUB_REF_NAME#v}" \
            --prerelease="${{ contains(github.ref_name, '-') }}" \
            --notes "See the [changelog]($GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md)." vivarium* SHA256SUMS
