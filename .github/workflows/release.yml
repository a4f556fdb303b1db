# Builds the release of a tag, and publishes it after an approval. See docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

env:
  REPOSITORY_URL: ${{ github.server_url }}/${{ github.repository }}

jobs:
  # GitHub creates a missing environment without any protection, so publishing would not wait for anybody.
  settings:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    permissions:
      actions: read
      contents: read
      packages: read
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: deploy/release/check-settings
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ vars.IMAGE }}
          CHARTS: ${{ vars.CHARTS }}
      # Only GitHub's own registry accepts this token, which can only read here.
      - run: docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
        env:
          GH_TOKEN: ${{ github.token }}
          IMAGE: ${{ vars.IMAGE }}

  build:
    needs: settings
    strategy:
      matrix:
        include:
          - { target: x86_64-unknown-linux-gnu, runner: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-gnu, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    # Debian 12 determines the glibc that the programs need. The toolchain is `rust-version` in Cargo.toml.
    container: rust:1.100-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/prepare
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
      - run: deploy/release/build --tag "$GITHUB_REF_NAME" --repository "$REPOSITORY_URL" --image "$IMAGE" --out target/upload
        env:
          IMAGE: ${{ vars.IMAGE }}
      - run: .ci/trial target/release/plimsoll
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: target/upload
          if-no-files-found: error

  portable:
    needs: settings
    strategy:
      matrix:
        include:
          - { target: x86_64-unknown-linux-musl, runner: ubuntu-24.04 }
          - { target: aarch64-unknown-linux-musl, runner: ubuntu-24.04-arm }
          - { target: x86_64-apple-darwin, runner: macos-15-intel }
          - { target: aarch64-apple-darwin, runner: macos-15 }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.100"
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target "$TARGET"
      - if: runner.os == 'Linux'
        run: sudo apt-get update && sudo apt-get install --yes musl-tools
      - run: deploy/release/compile plimsoll "$TARGET"
      - run: .ci/trial "target/$TARGET/release/plimsoll"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: target/${{ matrix.target }}/release/plimsoll
          if-no-files-found: error

  image:
    needs: build
    strategy:
      matrix:
        include:
          - { architecture: x86_64, runner: ubuntu-24.04 }
          - { architecture: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: ${{ matrix.architecture }}-unknown-linux-gnu
          path: target/files
      - run: deploy/release/image target/files target/images
      - uses: actions/upload-artifact@v7
        with:
          name: image-${{ matrix.architecture }}
          path: target/images
          if-no-files-found: error

  assemble:
    needs: [build, portable]
    runs-on: ubuntu-24.04
    container: rust:1.100-bookworm
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/prepare
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: actions/download-artifact@v8
        with:
          pattern: "*-{unknown,apple}-*"
          path: target/parts
      - run: deploy/release/assemble --repository "$REPOSITORY_URL" target/parts target/upload
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: target/upload
          if-no-files-found: error

  # A separate job, so that the build scripts of dependencies never run with permission to write.
  publish:
    needs: [assemble, image]
    runs-on: ubuntu-24.04
    environment: release
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      # npm trusts this workflow instead of a stored token.
      id-token: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ${{ vars.IMAGE }}
      CHARTS: ${{ vars.CHARTS }}
      IMAGE_FOLDER: target/images
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Trusted publishing needs npm 11.5.1 or newer.
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: azure/setup-helm@v5
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: target/upload
      - uses: actions/download-artifact@v8
        with:
          pattern: image-*
          merge-multiple: true
          path: target/images
      # Helm reads Docker's credentials too.
      - run: docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
      - run: deploy/release/publish target/upload
