# Every command that a contributor needs. `make help` lists them.
.DEFAULT_GOAL := help
.PHONY: help check format lint test test-privileged test-postgres sim reality upgrade worlds fuzz bench serve deny playground packages

# One set of features for all tests, so that they share one build.
ALL = --workspace --locked

help: ## List the commands
	@grep -E '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 18

check: ## Everything that CI runs: format, lint, test, sim, deny
	@./.ci/check

format: ## Format the code
	cargo fmt --all

lint: ## Formatting and clippy, warnings denied, also of what only simulations compile
	cargo fmt --all --check
	cargo clippy $(ALL) --all-targets -- -D warnings
	cargo clippy --workspace --locked -- -D warnings
	RUSTFLAGS="--cfg madsim" CARGO_TARGET_DIR=$${SIM_TARGET_DIR:-target-sim} cargo clippy --locked --all-targets \
		-p vivarium-simtests -p vivarium-schema -p vivarium-consensus -p vivarium-storage -- -D warnings

test: ## The Rust tests that any user can run
	cargo test $(ALL)

test-privileged: ## As root: the tests that fill real disks and cut real networks
	cargo test $(ALL) --test it --test reality -- --ignored privileged_

test-postgres: ## With PostgreSQL 15 installed: SQL clients, answers compared with PostgreSQL's, and imports from it
	cargo test $(ALL) --test it -- --ignored postgres::
	sql/engine/tests/postgres.sh compare $(ALL)
	sql/tests/clients/run.sh $${CARGO_TARGET_DIR:-target}/debug/vivarium

sim: ## The simulation quick set: determinism, crash points, planted bugs
	./simtests/quick.sh

REALITY_SECONDS ?= 600
reality: ## As root, for REALITY_SECONDS=600: real processes under kills, partitions, and slow, full, wiped and unmounted disks
	VIVARIUM_REALITY_SECONDS=$(REALITY_SECONDS) cargo test $(ALL) --test reality -- --ignored --nocapture rounds_

LAST_RELEASE ?= d8eba8a
LAST_BINARY = target/releases/$(LAST_RELEASE)/bin/vivarium
upgrade: $(LAST_BINARY) ## The last release, built from history, beside this one in a cluster under load: up and back
	VIVARIUM_LAST_RELEASE="$(CURDIR)/$<" cargo test $(ALL) --test reality -- --ignored --nocapture --test-threads 1 upgrade::

$(LAST_BINARY):
	CARGO_BUILD_BUILD_DIR="$(CURDIR)/target" cargo install --quiet --locked --git "file://$(CURDIR)" --rev $(LAST_RELEASE) \
		--root target/releases/$(LAST_RELEASE) vivarium-server

ROUNDS ?= 500
worlds: ## ROUNDS=500: over 100,000 random operations, without and with access rules, against a model and a twin database
	VIVARIUM_DIFFERENTIAL_ROUNDS=$(ROUNDS) cargo test --release --locked -p vivarium-schema --test worlds -- --nocapture answers_are
	VIVARIUM_DIFFERENTIAL_ROUNDS=$$((($(ROUNDS) + 2) / 3)) cargo test --release --locked -p vivarium-schema --test worlds -- --nocapture access::

MINUTES ?= 10
fuzz: ## MINUTES=10: random input for the parsers of imports, backups and operations; prints the seed of a failure
	@./.ci/fuzz $(MINUTES)

bench: ## What keys, documents, commits, folds and reads cost in process; reads need CHINOOK=folder
	cargo test --release -p vivarium-storage --lib -- --ignored --nocapture costs
	cargo test --release -p vivarium-consensus --lib --test node -- --ignored --nocapture cost
	cargo run --release -p vivarium-schema --example aggregate_rates
ifdef CHINOOK
	cargo run --release -p vivarium-schema --example read_costs -- $(CHINOOK)
endif

serve: ## A database in ./vivarium-data on 127.0.0.1:4000
	cargo run --release -- serve

playground: ## Builds the page into playground/dist, which is committed; needs Node
	cd playground && npm ci --silent --no-audit --no-fund --ignore-scripts && npm run --silent build

packages: ## The .deb and the archive, in target/packages
	cargo build --locked --profile dist
	deploy/package.sh target/dist/vivarium target/packages

deny: ## Licences, bans and sources of all dependencies
	cargo fetch --quiet --locked
	cargo deny --offline check bans licenses sources
