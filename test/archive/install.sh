#!/usr/bin/env bash
# Installs SeaweedFS, which is an S3 server, and rclone from conda-forge.
set -euo pipefail

prefix="${XDG_CACHE_HOME:-$HOME/.cache}/coterie/s3"
[ -x "$prefix/bin/weed" ] || micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge seaweedfs rclone
