#!/usr/bin/env bash
# Builds the programs in Go, Java and Rust, and installs redis-py and valkey-glide.
set -euo pipefail
cd "$(dirname "$0")"

for tool in go java mvn cargo python3; do
  command -v "$tool" > /dev/null || { echo "npm run test:clients needs $tool" >&2; exit 1; }
done
(cd go && go build -o target/client . && go build -o target/failover ./failover && go build -o target/resharding ./resharding)
(cd go && go build -o target/view ./view)
(cd java && mvn --quiet dependency:copy-dependencies -DoutputDirectory=target/dependency)
(cd java && javac --release 25 -proc:none -cp 'target/dependency/*' -d target/classes Failover.java Resharding.java View.java)
(cd python && python3 -m venv .venv && .venv/bin/pip install --quiet --disable-pip-version-check -r requirements.txt)
(cd rust && cargo build --quiet)
