# The environment of run, long and explore, and the programs that their tests start.
# shellcheck shell=bash disable=SC2034
source .ci/packages.sh

# Nothing in the caller's environment may choose tests, seeds or the programs under test.
unset "${!VIVARIUM_@}" "${!PROPTEST_@}" "${!SPECIFICATION_@}" "${!NEXTEST_@}" "${!INSTA_@}" "${!PYTEST_@}" \
    SEED SEEDS QUERIES PLANTED_BUG LONG_TESTS PLAYGROUND_DIST TOOLS RECORD RUST_TEST_THREADS
export CARGO_TERM_COLOR="${CARGO_TERM_COLOR:-never}" MAKEFLAGS=--no-print-directory PATH="$PWD/target/tools/bin:$PATH"
# As in the README's first command, so that the tests use its libraries.
export CARGO_PROFILE_DEV_INCREMENTAL=false
unset CARGO_PROFILE_DEV_CODEGEN_UNITS

# Lists of COMMAND-OR-PATH:DEBIAN-PACKAGE.
RUST=(cargo:rustup cc:gcc)
NODE=(node:nodejs)
PYTHON=(python3:python3-venv)
POSTGRES=("${POSTGRES_BIN:-/usr/lib/postgresql/15/bin}/initdb:postgresql-15" psql:postgresql-client "${PYTHON[@]}")
SQL_CLIENTS=("${POSTGRES[@]}" javac:default-jdk-headless "${JDBC_JAR:-/usr/share/java/postgresql.jar}:libpostgresql-jdbc-java")
# The browser tests also run the page's snippets.
SNIPPETS=(curl:curl psql:postgresql-client)
NAMESPACES=(ip:iproute2 mount:mount)

# The same engine without the browser's own pages, which cost CPU time in every test.
choose_browser() {
    if [ -z "${CHROMIUM:-}" ] && has chromium-headless-shell; then CHROMIUM=chromium-headless-shell; fi
    export CHROMIUM=${CHROMIUM:-chromium}
}

# Clippy then compiles our crates, and a warning fails the build. Clippy turns off some optimisations, so this is for
# debug builds only: the simulator's commands and `.ci/install` clear the variable.
lint_while_building() { export RUSTC_WORKSPACE_WRAPPER=$PWD/.ci/clippy-rustc; }

is_privileged() { unshare --mount --net true 2> /dev/null; }

# Building the tests replaces this binary with one that has planted bugs.
copy_server() { # copy_server FILE
    cargo build --locked && cp "${CARGO_TARGET_DIR:-target}/debug/vivarium" "$1"
}
