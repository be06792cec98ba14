# This workflow is checked with actionlint, but has not run on GitHub yet. See CONTRIBUTING.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    name: ${{ matrix.shard && format('test-all {0}/10', matrix.shard) || 'test and journeys' }}
    strategy:
      fail-fast: false
      matrix:
        # A push or a pull request has one job, without a shard.
        shard: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '[0]' || '[1, 2, 3, 4, 5, 6, 7, 8, 9, 10]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    # tools/setup/ installs Debian 12's packages as root, and the tests start their own engines and kubelets.
    container:
      image: golang:1.26-bookworm
      options: --privileged --init --cgroupns=host --shm-size=1g
      volumes:
        - /lib/modules:/lib/modules:ro
        # An engine cannot keep its data on the container's overlay file system. The home directory is a mount already.
        - temporary:/tmp
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          # A test runs the first release from its tag.
          fetch-depth: 0
      - name: Prepare the container
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends apparmor kmod procps python3 python3-venv
          # Git refuses a repository of another user.
          chown -R root:root .
          # Hide the runner's engine, whose networks cannot be reached from here. The setup then starts its own.
          umount /var/run/docker.sock
          modprobe br_netfilter
          # Process tasks run in an unprivileged sandbox.
          sysctl --write kernel.apparmor_restrict_unprivileged_userns=0
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
      - if: ${{ !matrix.shard }}
        run: .ci/run
      - if: ${{ matrix.shard }}
        run: make test-all SHARD=${{ matrix.shard }}/10
