# Two commands do everything: `make run` and `make test`. Each installs what it needs.

SHELL := /bin/bash
.DEFAULT_GOAL := help
.PHONY: help run server hf setup setup-test rocksdb web manual reference build programs build-tests dist windows check-cross \
	test test-changed test-all test-rust test-partitions test-sim test-sdk test-web test-deploy quick lint lint-format lint-rust lint-web lint-scripts deny \
	sim torment scale chaos rehearse fuzz bench bench-web bench-peers bench-scale

# `make test` runs the regular tests against debug programs. `make test-all` sets TIER=all: every test, against release programs.
# Both compile the tests themselves in the incremental profile.
TIER ?= regular
ifeq ($(TIER),all)
BIN_DIR = target/release
PROGRAMS_TARGET = build
TEST_TARGETS = --bins --tests --test sdk --bench '*'
# `make test-sim` runs the simulators with all seeds, which needs optimization.
NEXTEST_TIER = --profile all $(if $(FILTER),,-E 'not ($(SIMULATORS))')
FUZZ_SECONDS = 5
else
BIN_DIR = target/debug
PROGRAMS_TARGET = programs
TEST_TARGETS = --bins --tests --bench '*'
# The regular tests wait much of the time, so more of them run at once than there are cores.
NEXTEST_TIER = --test-threads $$(($$(nproc) + 2)) $(if $(FILTER),--profile all)
WEB_TIER = $(if $(FILTER),,--project desktop --project phone --grep-invert @long)
DEPLOY_TIER = $(if $(FILTER),,-m 'not long')
FUZZ_SECONDS = 60
endif
WITH_PROGRAMS = export HOLDFAST_BIN_DIR="$(abspath $(or $(HOLDFAST_BIN_DIR),$(BIN_DIR)))"
NEEDS_PROGRAMS = $(if $(HOLDFAST_BIN_DIR),,$(PROGRAMS_TARGET))

# RocksDB is built once for a machine and linked by every later build.
CARGO = ROCKSDB_LIB_DIR="$$(deploy/rocksdb.sh)" && export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1 && cargo
# Debug builds compile the workspace with clippy's driver, so linting needs no second pass over it and its dependencies.
DEBUG_CARGO = export RUSTC_WORKSPACE_WRAPPER=clippy-driver && $(CARGO)
# Cargo takes features from the selected packages, and compiles a dependency again when they change. So commands select
# the whole workspace and name their targets, or add these packages, which together turn on every feature.
ALL_FEATURES = -p holdfast-server -p holdfast-client-cli -p holdfast-e2e-sdk
SIMULATORS = binary_id(holdfast-chaos-tests-sim::seeds) | binary_id(holdfast-client-sync::model)
SIMULATOR_TESTS = --workspace --test seeds --test model -E '$(SIMULATORS)'
PROGRAMS = --bin holdfast --bin hf --bin holdfast-chaos
# Huge pages make the compiler a little faster. Only builds get this setting, because the server reads it too.
HUGE_PAGES = export MALLOC_CONF=thp:always,metadata_thp:always
RELEASE = $(HUGE_PAGES) && $(CARGO) build --release --locked --workspace
NEXTEST = $(DEBUG_CARGO) nextest run --locked
SOAK = $(CARGO) nextest run --release --locked --profile soak --no-capture

PYTHON_TOOLS = $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/holdfast/lint
SHELL_SCRIPTS = deploy/cross.sh deploy/dist.sh deploy/manual.sh deploy/nextcloudcmd.sh deploy/opensearch.sh deploy/packages.sh deploy/requirements.sh deploy/run.sh deploy/vault.sh deploy/stages.sh deploy/debian/* deploy/image/* deploy/tests/run \
	.github/run-tests.sh $(shell find deploy/tests -name '*.sh')
NPM = node_dir="$$(deploy/node.sh)" && export PATH="$$node_dir:$$PATH" && cd web && npm
# Directories are listed too, so that removing a file rebuilds the app.
WEB_SOURCES = $(shell find web/src web/public web/build web/service-worker ! -name '*schema.d.ts' ! -path web/src/api) \
	web/index.html web/vite.config.ts web/vite.desktop.config.ts $(wildcard web/tsconfig*.json)

help: ## Show this list
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 13

# Building

setup:
	@deploy/packages.sh build

setup-test: setup
	@deploy/packages.sh test
	@$(if $(filter all,$(TIER)),deploy/packages.sh test-all)

rocksdb: setup
	@deploy/rocksdb.sh >/dev/null

web/node_modules/.package-lock.json: web/package-lock.json | setup
	@$(NPM) ci --loglevel=error

web/dist/index.html.gz: web/node_modules/.package-lock.json $(WEB_SOURCES)
	@$(NPM) run --silent build -- --logLevel warn

# A release build embeds web/dist. A debug build reads it at the first request.
web: web/dist/index.html.gz

build: setup web ## Build holdfast, hf and holdfast-chaos in target/release
	@$(RELEASE) $(PROGRAMS)

run: ## Build and start a whole system in one process
	@deploy/run.sh $(ARGS)

server: setup web
	@$(RELEASE) --bin holdfast

hf: setup web ## Build target/release/hf, or wait until make run has built it
	@$(RELEASE) --bin hf

programs: setup-test web
	@$(HUGE_PAGES) && $(DEBUG_CARGO) build --locked --workspace $(PROGRAMS)

build-tests: setup-test web
	@$(HUGE_PAGES) && $(DEBUG_CARGO) build --locked --workspace $(TEST_TARGETS)

manual: ## Build docs/ as a book with search in target/manual, and check its links
	@deploy/manual.sh "$(or $(CARGO_TARGET_DIR),target)/manual"

reference: setup-test ## Rewrite the manual's generated tables and the admin API's OpenAPI document
	@export UPDATE_REFERENCE=1 && $(NEXTEST) --workspace --tests --profile all -E 'test(/the_reference/)'

dist: ## Build tarballs, Debian packages and a container image in target/dist
	@deploy/dist.sh

windows: ## Build the installer of hf for Windows in target/dist
	@deploy/cross.sh installer

# Testing

BUILD_AND_LINT = setup setup-test+rocksdb web build-tests+lint-web lint-rust lint-scripts
TEST_STAGES = $(BUILD_AND_LINT) test-rust test-deploy test-web

test: ## Run the linters and the regular tests; SUITE=web and FILTER='test(name)' run only some Rust tests
	@$(if $(FILTER)$(SUITE),$(MAKE) --no-print-directory test-rust,\
		deploy/stages.sh $(TEST_STAGES))

test-changed: ## Run what make test would, but only where the changes since BASE=COMMIT can matter
	$(if $(FILTER)$(SUITE)$(FOLDER)$(filter all,$(TIER)),$(error test-changed selects its own tests: leave out FILTER, SUITE, FOLDER and TIER))
	@python3 deploy/changed.py --base='$(BASE)' $(TEST_STAGES)

SUITES = s3 sync web cluster
DEPLOY_FOLDERS = packages integrations desktop windows
PARTS = build lint unit $(SUITES) partitions sim sdk browser $(DEPLOY_FOLDERS) fuzz cross lasting layouts upgrade rehearsal install
LAST_RELEASE = fb4116e3

test-all: ## Run the linters and all tests against release builds; PARTS='s3 sim' runs only some parts
	@TIER=all deploy/stages.sh --keep-going $(PARTS:%=part-%)

part-build: build
part-lint: build-tests lint
part-partitions: test-partitions
part-sim: test-sim
part-sdk: test-sdk
part-browser: test-web
part-fuzz: fuzz
part-cross: check-cross
part-rehearsal: rehearse

part-unit:
	@$(MAKE) --no-print-directory test-rust FILTER='not ($(SIMULATORS) $(foreach suite,$(SUITES),| binary_id(holdfast-e2e::$(suite))))'

$(SUITES:%=part-%):
	@$(MAKE) --no-print-directory test-rust FILTER='binary_id(holdfast-e2e::$(@:part-%=%))'

$(DEPLOY_FOLDERS:%=part-%):
	@$(MAKE) --no-print-directory test-deploy FOLDER=$(@:part-%=%)

# Each seed starts with another kind of fault.
part-lasting:
	@status=0; for seed in {1..10}; do \
		$(MAKE) --no-print-directory chaos FAULTS=lasting SECONDS=0 SEED=$$seed ARGS="--dir target/chaos-$$seed --report target/chaos-$$seed.md" && \
		rm -r target/chaos-$$seed || status=1; done; exit $$status

# The last run of each layout starts on the last release.
part-layouts:
	@status=0; for layout in eight-hosts two-sites; do for seed in {1..11}; do dir=target/chaos-$$layout-$$seed; \
		$(MAKE) --no-print-directory chaos LAYOUT=$$layout SEED=$$seed PREVIOUS=$$([ $$seed -le 10 ] || echo $(LAST_RELEASE)) \
		ARGS="--dir $$dir --report $$dir.md" && rm -r $$dir || status=1; done; done; exit $$status

part-install: setup-test
	@deploy/tests/cargo-install.sh

part-upgrade:
	@$(MAKE) --no-print-directory chaos PREVIOUS=$(LAST_RELEASE) PARTITIONS=2

# deploy/changed.py sets CHANGED_FILTER. Unlike FILTER, it stays within the regular tests, of which it may match none.
test-rust: setup-test $(NEEDS_PROGRAMS)
	@$(WITH_PROGRAMS) && $(NEXTEST) --workspace $(if $(SUITE),--test $(SUITE),--tests) $(NEXTEST_TIER) $(if $(FILTER),-E '$(FILTER)') \
		$(if $(CHANGED_FILTER),--no-tests=warn -E '$(CHANGED_FILTER)')

test-partitions: setup-test $(NEEDS_PROGRAMS) ## Run the S3, sync and web tests with their buckets outside partition 0
	@$(WITH_PROGRAMS) HOLDFAST_TEST_PARTITIONS=3 && $(NEXTEST) --workspace --test s3 --test sync --test web \
		--test-threads $$(($$(nproc) + 4)) --profile partitions $(if $(FILTER),--ignore-default-filter -E '$(FILTER)')

test-sim: setup-test ## Run the simulators with all their seeds
	@$(CARGO) nextest run --release --locked --profile all $(SIMULATOR_TESTS)

test-sdk: setup-test $(NEEDS_PROGRAMS) ## Run the tests that use the AWS SDK for Rust
	@$(WITH_PROGRAMS) && $(NEXTEST) --workspace --test sdk --profile all

test-web: setup-test web manual $(NEEDS_PROGRAMS) ## Run the web app's unit and browser tests; FILTER=text selects browser tests
	@$(if $(FILTER),,$(NPM) run --silent test:unit)
	@$(WITH_PROGRAMS) && $(NPM) test -- $(WEB_TIER) $(if $(FILTER),--grep '$(FILTER)')

test-deploy: setup-test $(NEEDS_PROGRAMS) ## Run the checks in deploy/tests; FILTER=text selects some; needs root or sudo
	@$(WITH_PROGRAMS) && deploy/tests/run $(FOLDER:%=deploy/tests/%) $(DEPLOY_TIER) $(if $(FILTER),-k '$(FILTER)')

quick: PACKAGE = holdfast-$(or $(CRATE),$(error name a crate, as in: make quick CRATE=gateway-files))
quick: setup-test ## Test one crate: make quick CRATE=gateway-files
	@$(NEXTEST) $(ALL_FEATURES) -p $(PACKAGE) --tests -E 'package($(PACKAGE))'

# Linting

lint: lint-rust lint-web lint-scripts ## Run rustfmt, clippy, the layout rules, ShellCheck, ruff, mypy, tsc, ESLint and Prettier

lint-format: setup-test
	@cargo fmt --all --check

# Cargo repeats the warnings of crates that are already built.
lint-rust: lint-format
	@mkdir -p target && $(DEBUG_CARGO) build --quiet --locked --workspace $(TEST_TARGETS) 2>target/clippy.log; \
		status=$$?; cat target/clippy.log >&2; [ $$status -eq 0 ] && ! grep -q '^warning' target/clippy.log
	@target/debug/xtask tidy

lint-web: web/node_modules/.package-lock.json
	@$(NPM) run --silent lint

lint-scripts: setup-test
	@shellcheck --external-sources $(SHELL_SCRIPTS)
	@export PYTHONPATH="$(PYTHON_TOOLS)" && "$(PYTHON_TOOLS)/bin/ruff" check --no-cache --quiet deploy/changed.py deploy/manual deploy/tests chaos-tests/e2e/fixtures chaos-tests/peers chaos-tests/cluster && \
		"$(PYTHON_TOOLS)/bin/ruff" check --no-cache --quiet --config deploy/tests/pyproject.toml deploy/desktop client/bench/file_manager.py && \
		python3 -m mypy --strict --no-error-summary --cache-dir target/mypy deploy/changed.py deploy/desktop/install.py deploy/manual deploy/tests client/bench/file_manager.py && \
		python3 -m mypy --strict --no-error-summary --ignore-missing-imports --cache-dir target/mypy-desktop deploy/desktop/nautilus && \
		python3 -m mypy --strict --no-error-summary --ignore-missing-imports --cache-dir target/mypy-fixtures chaos-tests/e2e/fixtures chaos-tests/cluster

check-cross: ## Run clippy on hf for Windows and macOS
	@deploy/cross.sh lint-windows
	@deploy/cross.sh macos

deny: ## Check the licences, sources and security advisories of dependencies
	@command -v cargo-deny >/dev/null || cargo install --locked cargo-deny
	@cargo deny --locked check licenses bans sources
	@if cargo deny --locked fetch db; then cargo deny --locked check advisories; \
		else echo "make deny: advisories are NOT checked, because their database cannot be reached" >&2; fi

# Longer runs and benchmarks, with release builds

sim: setup-test ## Run the simulators longer: make sim SEEDS=1000 START=0 CASES=1000000
	@export HOLDFAST_SIM_SEEDS=$(or $(SEEDS),1000) HOLDFAST_SIM_START=$(or $(START),0) \
		HOLDFAST_SYNC_CASES=$(or $(CASES),1000000) && \
		$(SOAK) $(SIMULATOR_TESTS)

torment: setup-test build ## Kill devices and their server during edits: make torment SEEDS=50 START=1
	@export HOLDFAST_TORMENT_SEEDS=$(or $(SEEDS),50) HOLDFAST_TORMENT_START=$(or $(START),1) && \
		$(SOAK) --workspace --test sync -E 'test(/^sync_torment::/)'

scale: setup-test build ## Sync very many files in one directory: make scale COUNT=1000000
	@export HOLDFAST_SCALE=$(or $(COUNT),1000000) && $(SOAK) --workspace --test sync -E 'test(/^sync_scale::/)'

chaos: setup-test build ## Inject faults into a cluster: make chaos SECONDS=600 SEED=1 PARTITIONS=3 FAULTS=lasting, or LAYOUT=eight-hosts or two-sites; with PREVIOUS=COMMIT for an upgrade
	@target/release/holdfast-chaos $(if $(LAYOUT),--layout $(LAYOUT),--seconds $(or $(SECONDS),300)) \
		--seed $(or $(SEED),1) --partitions $(or $(PARTITIONS),1) \
		$(if $(FAULTS),--faults $(FAULTS)) $(if $(PREVIOUS),--previous "$$(deploy/previous.sh $(PREVIOUS))") $(ARGS)

rehearse: setup-test build ## Upgrade a cluster from the last release, and take it through a year of events: make rehearse SEED=1
	@deploy/packages.sh rehearse
	@server="$$(deploy/previous.sh $(LAST_RELEASE))" && hf="$$(deploy/previous.sh $(LAST_RELEASE) hf)" && \
		target/release/holdfast-chaos rehearse --seed $(or $(SEED),1) --previous "$$server" --previous-hf "$$hf" \
		--dir target/rehearsal --report target/rehearsal-$(or $(SEED),1).md $(if $(EVENTS),--events $(EVENTS))

fuzz: setup ## Fuzz each parser for some seconds: make fuzz SECONDS=60, with TARGET=packs for one
	@deploy/packages.sh fuzz
	@chaos-tests/fuzz/run $(or $(SECONDS),$(FUZZ_SECONDS)) $(TARGET)

bench: setup-test build ## Run the benchmarks; HOLDFAST_BIN_DIR=DIR measures another build of the server
	@$(CARGO) bench --locked --workspace --bench '*'

bench-web: setup-test build ## Measure the web app in a browser; needs 30 GB of temporary space
	@$(NPM) run --silent bench

bench-peers: setup-test build ## Compare with MinIO, Garage, SeaweedFS, Syncthing and rsync; needs 30 GB of temporary space; ARGS=--help
	@$(RELEASE) --bin holdfast-bench-peers
	@HOLDFAST_PEERS_DIR="$$(deploy/peers.sh)" && export HOLDFAST_PEERS_DIR && target/release/holdfast-bench-peers $(ARGS)
	@$(if $(ARGS),:,target/release/holdfast-bench-peers --edits)

bench-scale: BEFORE ?= 0f86b78
bench-scale: setup-test build ## Compare costs at two cluster sizes with the commit BEFORE; needs 20 GB of temporary space; ARGS=--help
	@$(RELEASE) --bin holdfast-bench-scale
	@before="$$(deploy/previous.sh $(BEFORE))" && target/release/holdfast-bench-scale --before "$$before" $(ARGS)
