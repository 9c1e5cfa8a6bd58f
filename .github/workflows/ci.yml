name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    # The scripts install Debian's packages as root. Some tests mount file systems and create namespaces.
    container:
      image: node:26-bookworm
      options: --init --privileged --shm-size 8g
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests extract earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@v7
        with:
          go-version-file: test/programs/applications/asynq/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install Python and Java
        run: |
          micromamba create --yes --prefix /opt/tools --channel conda-forge "python=$(cat test/programs/.python-version)" openjdk=25
          echo /opt/tools/bin >>"$GITHUB_PATH"
      - name: Install Maven
        run: |
          curl --fail --silent --show-error https://archive.apache.org/dist/maven/maven-3/3.10.3/binaries/apache-maven-3.10.3-bin.tar.gz | tar -xz -C /opt
          echo /opt/apache-maven-3.10.3/bin >>"$GITHUB_PATH"
      - run: .ci/run

  image:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { platform: linux/amd64, runner: ubuntu-24.04 }
          - { platform: linux/arm64, runner: ubuntu-24.04-arm }
    name: image (${{ matrix.platform }})
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # Builds the image and runs it. Nothing is published.
      - run: test/image/run.sh
