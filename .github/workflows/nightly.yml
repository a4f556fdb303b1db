# Runs the checks that are too slow for a pull request. See docs/internals/contributing.md.
name: Nightly

on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    # It needs more disk space than a standard runner promises.
    if: vars.LARGE_RUNNER != ''
    runs-on: ${{ vars.LARGE_RUNNER }}
    container:
      image: rust:1.100-bookworm
      # The tests mount disks, create network namespaces, and leave orphans that must be reaped.
      # With cgroups v2, pods get no controllers below a cgroup that has processes, except for the host's root.
      options: --privileged --init --cgroupns=host
      # Without the host's /dev, a new loop device would have no file.
      # The container's own /tmp is an overlay, on which containerd cannot mount the root of a pod.
      volumes: ["/dev:/dev", "/lib/modules:/lib/modules:ro", "tests-tmp:/tmp"]
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/prepare
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # The Services of the Kubernetes tests need this module.
      - run: apt-get install --yes kmod && modprobe br_netfilter
      - run: cargo verify --long
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs
          path: target/verify/*.log

  seeds:
    # A private repository would pay for about 10,000 minutes a month.
    if: github.event_name == 'workflow_dispatch' || !github.event.repository.private
    runs-on: ubuntu-24.04
    container: rust:1.100-bookworm
    # The build, five hours of seeds, and the last batch.
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: .ci/prepare
      - run: cargo build --locked --profile sim --package plimsoll-sim
        timeout-minutes: 45
      - run: .ci/seeds target/sim/plimsoll-sim 18000 target/failing-seeds
      - if: ${{ failure() || cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: failing-seeds-${{ github.sha }}
          path: target/failing-seeds
