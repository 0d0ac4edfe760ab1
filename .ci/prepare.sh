# Sourced by the other scripts in this folder. Sets up the same environment everywhere and installs missing tools.
#
# Needs a Rust toolchain with rustfmt and clippy, and a C compiler. Installs PostgreSQL if it is
# missing (as root on Debian or Ubuntu), so that no test that needs a full server is skipped.
# Reads nothing from standard input and works from any folder.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
exec </dev/null

export CARGO_TERM_COLOR=never CARGO_INCREMENTAL=${CARGO_INCREMENTAL:-0}
# The checks must never connect to a database of the person who runs them.
unset UNSTUCK_DATABASE_URL PGSERVICE PGHOST PGHOSTADDR PGPORT PGDATABASE PGUSER PGPASSWORD

# Prints how long the previous step took, and begins the next one.
step() {
  [ -z "${step_name:-}" ] || printf '== %s took %d s\n' "$step_name" "$((SECONDS - step_started))"
  step_name=$1 step_started=$SECONDS
  printf '\n== %s (at %d s)\n' "$1" "$SECONDS"
}
fail() { printf '%s: %s\n' "$0" "$1" >&2; exit 1; }

# Runs the given binary's demo without a terminal. The demo starts its own database, so it must ignore the address below.
prints_check_line() {
  local said
  said=$(UNSTUCK_DATABASE_URL=postgres://nobody@%2Fnonexistent/none timeout 300 "$@" demo)
  printf '%s\n' "$said"
  grep -Eq '^(OK|WARNING|CRITICAL|NOT KNOWN)' <<<"$said" || fail 'the demo printed no check line'
}

has_postgres() {
  command -v postgres >/dev/null 2>&1 && return 0
  compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || compgen -G '/usr/pgsql-*/bin/postgres' >/dev/null
}

has_compiler() { command -v cc >/dev/null 2>&1; }

apt_install() {
  command -v apt-get >/dev/null 2>&1 || fail "$1 is missing and apt-get is not available. Install it, then run this script again"
  [ "$(id -u)" -eq 0 ] || fail "$1 is missing. Run 'sudo apt-get install $1', then run this script again"
  step "install $1"
  DEBIAN_FRONTEND=noninteractive apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$1" >/dev/null
}

command -v cargo >/dev/null 2>&1 || fail "cargo is missing. Install Rust from https://rustup.rs"
has_compiler || apt_install gcc
has_postgres || apt_install postgresql
command -v openssl >/dev/null 2>&1 || apt_install openssl # the tests create certificates with it

tools=${TMPDIR:-/tmp}/unstuck-tools

# Installs packages from conda-forge into the folder $1, unless that folder has the program $2.
conda_install() {
  [ ! -x "$1/bin/$2" ] || return 0
  command -v micromamba >/dev/null || fail "micromamba is missing. It installs $2; see https://mamba.readthedocs.io"
  micromamba create -y -q -p "$1" -c conda-forge "${@:3}"
}

# Builds a missing tool without optimisation, which would take longer than it saves.
cargo_tool() {
  command -v "$1" >/dev/null 2>&1 && return 0
  step "install $1"
  cargo install --locked --quiet --debug "$1"
}

# Runs `cargo test` with the given arguments, which must include `--`, and prints the time of each test.
# It fails if no test ran, so that a filter does not silently outlive a rename.
run_tests() {
  local runner="target.\"cfg(all())\".runner = ['$PWD/.ci/timed']"
  cargo test --locked --config "$runner" "$@" | {
    local line ran=0
    while IFS= read -r line; do
      printf '%s\n' "$line"
      [[ $line != 'running '[1-9]* ]] || ran=1
    done
    [ "$ran" -eq 1 ] || fail "no test ran for: $*"
  }
}

# Prints the twenty slowest tests in the given logs of `run_tests`.
slowest_tests() {
  step 'the slowest tests'
  sed -nE 's/^test (.*) \.\.\. .*<([0-9]+)\.[0-9]+s>$/\2 s\t\1/p' "$@" | sort -rn | sed -n 1,20p
}
