# Every command that a contributor needs. `make help` lists them.
.DEFAULT_GOAL := help
.PHONY: $(shell sed -nE 's/^([a-z-]+):( .*)?$$/\1/p' Makefile)
export PATH := $(CURDIR)/target/tools/bin:$(PATH)
# After an edit, compile only what it changes. Optimised builds stay as their profiles say.
export CARGO_PROFILE_DEV_INCREMENTAL ?= true
ifeq ($(CARGO_PROFILE_DEV_INCREMENTAL),true)
export CARGO_PROFILE_DEV_CODEGEN_UNITS ?= 256
endif

help: ## List the commands
	@grep -E '^[a-z-]+:.*##' Makefile | sed -E 's/:.*## /\t/' | expand -t 18

serve: ## A database in ./vivarium-data on 127.0.0.1:4000
	cargo run -- serve

quick: ## Before a commit: format, clippy, and the tests without servers, clusters or long searches
	cargo fmt --all --check
	@$(MAKE) --no-print-directory clippy nextest
	$(NEXTEST) --workspace --filterset 'not ($(SLOW))'

check: ## Everything that CI runs: the four parts below, side by side. LIST=1 prints their steps, filters and seeds
	@./.ci/run

check-rust: ## cargo test --workspace, format, clippy and licences. Needs only Rust and a C compiler
	@./.ci/run rust

check-sim: ## The simulation on fixed seeds, and its examples. Also needs strace and Python
	@./.ci/run sim

check-web: ## The playground, the TypeScript client, the audits and the example apps. Needs Node and Chromium
	@./.ci/run web

check-outside: ## As root: the manual, earlier releases, the Python client, PostgreSQL, instructions, real disks and networks
	@./.ci/run outside

mutants: ## Mutation testing: the simulator, the Rust tests and the clients must detect every mutant. Also checks the simulator's coverage marks
	@./.ci/long mutants

prerequisites: ## As root on Debian 12: install what make explore needs, besides Rust and Node
	@./.ci/prerequisites

MINUTES ?= 30
explore: ## For MINUTES=30, search with fresh seeds; prints the command that repeats a failure. SEARCH=properties selects one search
	@./.ci/explore '$(MINUTES)' '$(SEARCH)' '$(SEED)'

long: ## Before a release, for hours, in parts of at most 45 minutes. PARTS='rust web' selects some; LIST=1 prints them
	@./.ci/long $(PARTS)

# Lints

SIM_ENV = RUSTFLAGS="--cfg madsim" RUSTC_WORKSPACE_WRAPPER= CARGO_TARGET_DIR=$${SIM_TARGET_DIR:-target-sim}

format: ## Format the code
	cargo fmt --all

lint: clippy clippy-sim ## Format and clippy, also of the code that only simulations compile
	cargo fmt --all --check

clippy:
	cargo clippy --workspace --locked --all-targets -- -D warnings

# With the simulator's profile, it shares build scripts and macros with that build.
clippy-sim:
	$(SIM_ENV) cargo clippy --locked --profile sim --all-targets -p vivarium-simtests -p vivarium-consensus \
		-p vivarium-storage -- -D warnings

deny: ## Licences, bans and sources of all dependencies
	@./.ci/install deny 0.19.0
	cargo fetch --quiet --locked
	cargo deny --offline check bans licenses sources

# Without the list of targets, which hides the crates that only `--cfg madsim` links.
advisories: ## Known vulnerabilities of all crates. It fetches RustSec's database; OFFLINE=1 uses the copy that is there
	@./.ci/install deny 0.19.0
	cargo fetch --quiet --locked
	mkdir -p target
	sed '/^targets = /d' deny.toml > target/advisories.toml
	cargo deny $(if $(OFFLINE),--offline) check --config target/advisories.toml advisories

# Tests

NEXTEST = cargo nextest run --locked
# The simulator's crate enables no mutant in its own tests.
MUTANTS = (test(/planted_bug/) & not package(=vivarium-simtests))
SLOW = binary(/^(it|reality|nodes|worlds)$$/) | package(=vivarium-simtests) | \
	binary(=database) & test(/^(properties|schema_change|live::cluster|api::sdl_properties)::|rolled_back|concurrent_transactions/) | \
	package(=vivarium-consensus) & test(/state_transfer::/)
LONG = test(/(^|::)long_[^:]*$$/)
# Cargo resolves features over the selected packages. The server depends on all others and has no library, so selecting
# it keeps the features of --workspace and builds nothing more.
SELECTION = $(if $(CRATE),-p vivarium-server -p vivarium-$(CRATE) --lib,--workspace $(if $(EXE),--test $(EXE)))
TARGET_DIR = $(or $(CARGO_TARGET_DIR),target)
VIVARIUM_BINARY ?= $(TARGET_DIR)/debug/vivarium

nextest:
	@./.ci/install nextest 0.9.143

build-tests:
	cargo test --workspace --locked --no-run

binary:
	@$(if $(filter file,$(origin VIVARIUM_BINARY)),cargo build --quiet --locked)

test: nextest ## The Rust tests. T=pattern selects by name; CRATE=schema or EXE=database builds only that executable
	$(NEXTEST) $(SELECTION) $(T)

heaviest-tests: nextest ## Run the Rust tests, and name the 30 that take the most CPU time. T, CRATE and EXE select as above
	@./.ci/heaviest-tests $(SELECTION) $(T)

test-mutants: nextest
	$(NEXTEST) --workspace --run-ignored all --filterset '$(MUTANTS)'

test-long: nextest ## The Rust tests named long_...
	$(NEXTEST) --workspace --run-ignored only --filterset '$(LONG) & not $(MUTANTS)'

test-privileged: nextest ## As root: the tests that fill real disks and cut real networks
	$(NEXTEST) --workspace --run-ignored only privileged_

test-curl:
	cargo test --workspace --locked --test it -- --ignored files::uploads::curl_

test-postgres: test-postgres-server binary ## With PostgreSQL 15: imports from it, results compared with it, SQL clients
	sql/tests/clients/run.sh $(VIVARIUM_BINARY)

test-postgres-server: nextest
	$(NEXTEST) --workspace --run-ignored only --filterset 'binary(=it) & test(/^postgres::/) & not $(LONG) & not $(MUTANTS)'
	sql/engine/tests/postgres.sh compare

test-tools: binary ## ORMs, migration tools and pg_dump on the SQL port. TOOLS='django prisma' selects some
	sql/tests/tools/run.sh $(VIVARIUM_BINARY) $(TOOLS)

test-manual: binary ## Run the examples of the README, the tutorial and the guide, and check all links
	python3 -B docs/check.py $(VIVARIUM_BINARY)

test-released: binary ## Open the data directories and backups of the last release, and compare its responses
	python3 -B server/tests/released/verify.py $(VIVARIUM_BINARY)

test-deploy: binary ## As root: install the packages, and run the image and the manifests in namespaces
	deploy/check.sh $(VIVARIUM_BINARY)

# Simulation

build-sim:
	simtests/sim --help > /dev/null

# For few runs: optimising the harness would take longer than it saves. The product's crates are those of build-sim.
build-sim-quickly:
	$(SIM_ENV) cargo build --quiet --locked --profile sim -p vivarium-simtests \
		--config profile.sim.package.vivarium-simtests.opt-level=0

test-simulated: ## The tests of the transport, under madsim
	$(SIM_ENV) cargo test --quiet --locked -p vivarium-consensus --lib --test nodes -- transport:: simulated::

sim: ## The simulation's quick set: saved plans, each profile and workload, marks, the examples
	simtests/quick.sh
	simtests/examples.sh

# Long runs

REALITY_SECONDS ?= 600
REGIONS ?= 0
reality: ## As root, for REALITY_SECONDS=600: real processes, also with shards, under kills, partitions, failing disks and replacement; REGIONS=1 delays their links
	VIVARIUM_REALITY_SECONDS=$(REALITY_SECONDS) VIVARIUM_REALITY_REGIONS=$(REGIONS) cargo test --workspace --locked --test reality -- --ignored --nocapture rounds_

PREVIOUS_RELEASE = d4cc9996
release = target/releases/$(1)/bin/vivarium

upgrade: nextest $(call release,$(PREVIOUS_RELEASE)) ## The previous release beside this one in a cluster under load: up and back
	VIVARIUM_OLDER_RELEASE="$(CURDIR)/$(call release,$(PREVIOUS_RELEASE))" \
		$(NEXTEST) --workspace --test reality --run-ignored only --test-threads 1 upgrade::

# A debug build, like the binary beside it. The dependencies stay for the next release. Cargo would also take the crates
# of one release for those of the next, so these are deleted first.
$(call release,%):
	mkdir -p target/releases/build
	find target/releases/build -name 'vivarium-*' -prune -exec rm -rf {} +
	CARGO_BUILD_BUILD_DIR="$(CURDIR)/target/releases/build" CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0 \
		cargo install --quiet --locked --debug --git "file://$(CURDIR)" --rev $* --root target/releases/$* vivarium-server

tpch: ## TPC-H's queries beside PostgreSQL: equal results, CPU time, and growth
	cargo build --release --locked
	PYTHONPATH=server/benches python3 -B -m suite $(TARGET_DIR)/release/vivarium --parts tpch

budgets: ## In a new clone: the times of the README's commands, of make quick, from an edit to its test, and of a release build
	@./.ci/budgets

# Benchmarks: server/benches/README.md has their options

bench: ## Beside PostgreSQL, PostGraphile and etcd; writes the performance page. SMOKE=1 only tries it
	$(if $(BINARY),,cargo build --release --locked)
	@server/benches/run.sh "$(or $(BINARY),$(TARGET_DIR)/release/vivarium)" \
		$(if $(PARTS),--parts $(PARTS)) $(if $(CHINOOK),--chinook "$(CHINOOK)") $(if $(SMOKE),--smoke) \
		$(if $(SEARCH_DATA),--search-data "$(SEARCH_DATA)") $(if $(OLD),--old "$(OLD)") $(if $(OLD_LABEL),--old-label "$(OLD_LABEL)")

bench-large: ## The same for growth to ten million records, searches among a million, and more work on twelve nodes
	@$(MAKE) --no-print-directory bench PARTS="$(or $(PARTS),growth search_growth vectors_large scale_large)"

instructions: binary ## Count the instructions of six requests, and fail if they have risen. RECORD=1 accepts them
	PYTHONPATH=server/benches python3 -B -m suite.instructions $(VIVARIUM_BINARY) $(if $(RECORD),--record)

hot-functions: ## Write server/hot_functions.txt, the functions of short requests, which the linker places together
	cargo build --release --locked
	PYTHONPATH=server/benches python3 -B -m suite.hot_functions $(TARGET_DIR)/release/vivarium

bench-micro: ## What keys, documents, engines, commits, folds and reads cost in process; reads need CHINOOK=folder
	cargo test --release -p vivarium-storage --lib -- --ignored --nocapture costs
	cargo test --release -p vivarium-script --lib -- --ignored --nocapture costs
	cargo test --release -p vivarium-consensus --lib --test nodes -- --ignored --nocapture cost
	cargo run --release -p vivarium-schema --example aggregate_rates
ifdef CHINOOK
	cargo run --release -p vivarium-schema --example read_costs -- $(CHINOOK)
endif

# Artifacts

playground: ## Build the page into playground/dist, which is committed; needs Node
	cd playground && npm ci --silent --no-audit --no-fund --ignore-scripts && npm run --silent build

deb: ## The .deb and the archive of a plain release build, in target/packages. Needs Debian or Ubuntu
	@for tool in dpkg-shlibdeps strip xz python3; do command -v $$tool > /dev/null || \
		{ echo "$$tool is missing. This needs Debian or Ubuntu, with the packages build-essential and python3." >&2; exit 1; }; done
	cargo build --release --locked
	deploy/package.sh $(TARGET_DIR)/release/vivarium target/packages

dist: ## The fastest binary, target/dist/vivarium: built twice, with a profile of a load in between
	deploy/dist.sh

packages: dist build-sim ## The .deb, the archive and the tarballs for npm, in target/packages
	deploy/package.sh $(TARGET_DIR)/dist/vivarium target/packages "$${SIM_TARGET_DIR:-target-sim}/sim/vivarium-sim"
