# Builds the release of a tag, and attaches its files to a draft. See docs/internals/releasing.md.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    # Debian 12 determines the glibc that the programs need. The toolchain is `rust-version` in Cargo.toml.
    container: rust:1.95-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 22
      - uses: azure/setup-helm@v5
      - run: apt-get update && apt-get install --yes --no-install-recommends dpkg-dev jq unzip
      # The runner's user owns the checkout, and the container runs as root.
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: deploy/release/build --tag "$GITHUB_REF_NAME" --out target/upload
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: target/upload
          if-no-files-found: error

  # A separate job, so that the build scripts of dependencies never run with permission to write.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check --strict SHA256SUMS
      - run: >-
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --prerelease="$PRERELEASE"
          --title "Plimsoll ${GITHUB_REF_NAME#v}" --notes "CHANGELOG.md lists the changes and the upgrade steps." ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
