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
  list:
    name: list the commands
    runs-on: ubuntu-24.04
    outputs:
      commands: ${{ steps.list.outputs.commands }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Every night and on request, the release tier and each domain of the slow tier are added.
      - id: list
        run: echo "commands=$(python3 tools/setup/hosted_jobs.py "$GITHUB_EVENT_NAME")" >> "$GITHUB_OUTPUT"

  test:
    name: make ${{ matrix.command }}
    needs: list
    strategy:
      fail-fast: false
      matrix:
        command: ${{ fromJSON(needs.list.outputs.commands) }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ startsWith(matrix.command, 'test-release') && 360 || 120 }}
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
      - run: make ${{ matrix.command }}
