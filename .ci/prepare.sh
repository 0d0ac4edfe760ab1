# Read by the scripts beside it: the same surroundings everywhere, and what a machine lacks is installed.
#
# Needs: a Rust toolchain with rustfmt and clippy, and a C compiler. Installs PostgreSQL when the
# machine has none (as root on Debian or Ubuntu); with it, no test that needs a full server is
# skipped. Reads nothing from standard input, works from any folder.
set -euo pipefail

cd "$(dirname "${BASH_SOURCE[0]}")/.."
exec </dev/null

export CARGO_TERM_COLOR=never CARGO_INCREMENTAL=0
export UNSTUCK_REQUIRE_FULL_POSTGRES=1
# Most tests wait for a server or a terminal: more of them than cores go on at once.
export RUST_TEST_THREADS="${RUST_TEST_THREADS:-4}"
# Nothing here may ever be led to a database of the person who runs it.
unset UNSTUCK_DATABASE_URL PGSERVICE PGHOST PGHOSTADDR PGPORT PGDATABASE PGUSER PGPASSWORD

started=$SECONDS
step() { printf '\n== %s (%d s)\n' "$1" "$((SECONDS - started))"; }
fail() { printf '%s: %s\n' "$0" "$1" >&2; exit 1; }

# Runs the demo of a command without a terminal. The database that is named may not be touched: the demo brings its own.
prints_check_line() {
  local said
  said=$(UNSTUCK_DATABASE_URL=postgres://nobody@127.0.0.1:9/none timeout 300 "$@" demo)
  printf '%s\n' "$said"
  grep -Eq '^(OK|WARNING|CRITICAL|NOT KNOWN)' <<<"$said" || fail 'the demo printed no check line'
}

has_postgres() {
  command -v postgres >/dev/null 2>&1 && return 0
  compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null || compgen -G '/usr/pgsql-*/bin/postgres' >/dev/null
}

has_compiler() { command -v cc >/dev/null 2>&1; }

apt_install() {
  command -v apt-get >/dev/null 2>&1 || fail "$1 is missing and there is no apt-get: install it, then run this again"
  [ "$(id -u)" -eq 0 ] || fail "$1 is missing: run 'sudo apt-get install $1', then this again"
  step "install $1"
  DEBIAN_FRONTEND=noninteractive apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "$1" >/dev/null
}

command -v cargo >/dev/null 2>&1 || fail "cargo is missing: install Rust from https://rustup.rs"
has_compiler || apt_install gcc
has_postgres || apt_install postgresql
command -v openssl >/dev/null 2>&1 || apt_install openssl # the tests make certificates with it

cargo_tool() {
  command -v "$1" >/dev/null 2>&1 && return 0
  step "install $1"
  cargo install --locked --quiet "$@"
}
