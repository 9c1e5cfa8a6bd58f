#!/usr/bin/env bash
# Installs redis-cli, redis-benchmark, redis-server, tini, openssl, promtool and Chromium, which some tests and the benchmark need.
# Does nothing if they are installed.
set -euo pipefail
cd "$(dirname "$0")"

missing=()
command -v redis-cli >/dev/null && command -v redis-benchmark >/dev/null || missing+=(redis-tools)
command -v redis-server >/dev/null || missing+=(redis-server)
command -v tini >/dev/null || missing+=(tini)
command -v openssl >/dev/null || missing+=(openssl)
command -v promtool >/dev/null || missing+=(prometheus)
command -v chromium >/dev/null || missing+=(chromium)
./install-packages.sh "${missing[@]}"
