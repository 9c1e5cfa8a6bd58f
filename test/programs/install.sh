#!/usr/bin/env bash
# Installs the applications' missing dependencies, in parallel. It lists what it cannot install, and only the tests
# that need those fail.
set -euo pipefail
cd "$(dirname "$0")"

debian_packages() {
  local missing=()
  command -v sidekiq >/dev/null || missing+=(ruby-sidekiq)
  [ -e /usr/share/php/Illuminate/Foundation/Application.php ] || missing+=(php-cli php-laravel-framework)
  [ -e /usr/share/php/Predis/Client.php ] || missing+=(php-predis)
  ../../scripts/install-packages.sh "${missing[@]}"
}

python_packages() {
  cat .python-version requirements.txt | cmp -s - .venv/installed.txt && return
  # langgraph-checkpoint-redis does not install on Python 3.15.
  "python$(<.python-version)" -m venv --clear .venv
  .venv/bin/pip install --quiet --disable-pip-version-check --requirement requirements.txt
  cat .python-version requirements.txt >.venv/installed.txt
}

node_packages() {
  cd applications/node
  cmp -s package-lock.json node_modules/installed.json && return
  npm ci --silent
  cp package-lock.json node_modules/installed.json
}

go_program() {
  command -v go >/dev/null || { echo "go missing: the test of Asynq cannot run; install it by hand." >&2; return; }
  cd applications/asynq
  # Without optimization, because a new machine compiles Go's library, too.
  CGO_ENABLED=0 go build -gcflags='all=-N -l -dwarf=false' -ldflags=-w -o target/asynq .
}

java_packages() {
  command -v mvn >/dev/null || { echo "mvn missing: the tests of Spring Session and Redisson cannot run; install it by hand." >&2; return; }
  java_program spring-session Sessions.java
  java_program redisson Structures.java
}

java_program() (
  cd "applications/$1"
  if [ ! target/dependency -nt pom.xml ]; then
    mvn --quiet --batch-mode dependency:copy-dependencies -DoutputDirectory=target/dependency
    touch target/dependency
  fi
  javac --release 25 -J-XX:TieredStopAtLevel=1 -proc:none -cp 'target/dependency/*' -d target/classes "$2"
)

parts=()
for part in debian_packages python_packages node_packages go_program java_packages; do
  "$part" &
  parts+=($!)
done
for part in "${parts[@]}"; do wait "$part"; done
