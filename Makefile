# Two commands do everything: `make run` and `make test`. Each installs what it needs.

SHELL := /bin/bash
.DEFAULT_GOAL := help
.PHONY: help run build everything test test-all quick lint deny bench bench-peers bench-scale sim torment scale chaos fuzz setup setup-test web lint-web test-web bench-web dist windows check-cross test-deploy lint-deploy

# RocksDB is built once for a machine and linked by every later build.
ROCKSDB = ROCKSDB_LIB_DIR="$$(deploy/rocksdb.sh)" && export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
CARGO = $(ROCKSDB) && cargo
# Always the whole workspace: another selection of packages has other features, and would compile everything again.
NEXTEST = $(CARGO) nextest run --release --locked --workspace
ONE_SUITE = $(NEXTEST) --profile soak --no-capture -E
PYTHON_TOOLS = $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/holdfast/lint
TYPED_PYTHON = server/e2e/fixtures
# The checks in deploy/tests have no file extension, so their first line tells the language.
DEPLOY_SCRIPTS = $(shell find deploy/tests -maxdepth 1 -type f)
DEPLOY_PYTHON = $(sort $(wildcard deploy/tests/*.py) $(shell grep -l '^.!/.*python' $(DEPLOY_SCRIPTS)))
DEPLOY_SHELL = deploy/cross.sh deploy/dist.sh deploy/packages.sh deploy/debian/* \
	$(sort $(wildcard deploy/tests/*.sh) $(shell grep -l '^.!/.*bash' $(DEPLOY_SCRIPTS)))
NPM = node_dir="$$(deploy/node.sh)" && export PATH="$$node_dir:$$PATH" && cd web && npm
# Directories are listed too, so that removing a file rebuilds the app.
WEB_SOURCES = $(shell find web/src web/public web/build web/service-worker ! -name schema.d.ts ! -path web/src/api) \
	web/index.html web/vite.config.ts $(wildcard web/tsconfig*.json)

help: ## Show this list
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 13

setup:
	@deploy/packages.sh build

setup-test: setup
	@deploy/packages.sh test

web/node_modules/.package-lock.json: web/package-lock.json | setup
	@$(NPM) ci --loglevel=error

web/dist/index.html.gz: web/node_modules/.package-lock.json $(WEB_SOURCES)
	@$(NPM) run --silent build -- --logLevel warn

# The server embeds web/dist, so it is built before cargo runs.
web: web/dist/index.html.gz

lint-web: web/node_modules/.package-lock.json
	@$(NPM) run --silent lint

test-web: everything ## Run only the browser tests
	@$(NPM) test

bench-web: everything ## Measure the web app in a browser; needs 30 GB of temporary space
	@$(NPM) run --silent bench

build: setup web ## Build holdfast, hf and holdfast-chaos in target/release
	@$(CARGO) build --release --locked -p holdfast-server -p holdfast-client-cli -p holdfast-chaos-tests-cluster

run: build ## Build and start a whole system in one process
	@target/release/holdfast dev $(ARGS)

dist: ## Build tarballs, Debian packages and a container image in target/dist
	@deploy/dist.sh

windows: ## Build the installer of hf for Windows in target/dist
	@deploy/cross.sh installer

check-cross: ## Run clippy on hf for Windows and macOS
	@deploy/cross.sh lint-windows
	@deploy/cross.sh macos

everything: setup-test web
	@$(CARGO) build --release --locked --workspace --bins --tests

test: lint ## Run the linters and the regular tests; FILTER='test(name)' selects tests
	@$(NEXTEST) $(if $(FILTER),--profile all -E '$(FILTER)')
	@$(if $(FILTER),,$(NPM) test -- --grep-invert @long)

test-all: lint ## Run the linters and all tests, the long suites too
	@$(NEXTEST) --profile all
	@$(NPM) test
	@$(MAKE) --no-print-directory fuzz SECONDS=5
	@$(MAKE) --no-print-directory check-cross
	@$(MAKE) --no-print-directory test-deploy

test-deploy: $(if $(HOLDFAST_BIN_DIR),,everything) ## Run the checks in deploy/tests; needs root or sudo
	@failed=; for check in deploy/tests/*; do \
		if [ -f "$$check" ] && [ -x "$$check" ]; then echo "== $$check"; "$$check" || failed+=" $$check"; fi; \
	done; [ -z "$$failed" ] || { echo "failed:$$failed" >&2; exit 1; }

lint-deploy: setup-test
	@shellcheck --external-sources $(DEPLOY_SHELL)
	@export PYTHONPATH="$(PYTHON_TOOLS)" && "$(PYTHON_TOOLS)/bin/ruff" check --no-cache --quiet $(DEPLOY_PYTHON) && \
		python3 -m mypy --strict --no-error-summary --ignore-missing-imports --disable-error-code import-untyped \
		--scripts-are-modules --cache-dir target/mypy $(DEPLOY_PYTHON)

quick: setup ## Test one crate without optimization: make quick CRATE=gateway-files
	@$(CARGO) test --locked -p holdfast-$(or $(CRATE),$(error name a crate, as in: make quick CRATE=gateway-files))

lint: everything lint-web lint-deploy ## Run rustfmt, clippy, the layout rules, ShellCheck, ruff, mypy, tsc, ESLint and Prettier
	@cargo fmt --all --check
	@cargo fmt --check --manifest-path chaos-tests/fuzz/Cargo.toml
	@target/release/xtask tidy
	@$(CARGO) clippy --release --locked --workspace --all-targets -- -D warnings
	@export PYTHONPATH="$(PYTHON_TOOLS)" && "$(PYTHON_TOOLS)/bin/ruff" check --no-cache --quiet $(TYPED_PYTHON) && \
		python3 -m mypy --strict --no-error-summary --ignore-missing-imports --cache-dir target/mypy $(TYPED_PYTHON)

deny: ## Check the licences and sources of dependencies
	@command -v cargo-deny >/dev/null || cargo install --locked cargo-deny
	@cargo deny --locked check licenses bans sources

sim: everything ## Run the simulators longer: make sim SEEDS=1000 START=0 CASES=1000000
	@export HOLDFAST_SIM_SEEDS=$(or $(SEEDS),1000) HOLDFAST_SIM_START=$(or $(START),0) \
		HOLDFAST_SYNC_CASES=$(or $(CASES),1000000) && \
		$(ONE_SUITE) 'package(holdfast-chaos-tests-sim) | binary_id(holdfast-client-sync::model)'

torment: everything ## Kill devices and their server during edits: make torment SEEDS=50 START=1
	@export HOLDFAST_TORMENT_SEEDS=$(or $(SEEDS),50) HOLDFAST_TORMENT_START=$(or $(START),1) && \
		$(ONE_SUITE) 'test(/^sync_torment::/)'

scale: everything ## Sync very many files in one directory: make scale COUNT=1000000
	@export HOLDFAST_SCALE=$(or $(COUNT),1000000) && $(ONE_SUITE) 'test(/^sync_scale::/)'

chaos: everything ## Inject faults into a cluster: make chaos SECONDS=600 SEED=1, with PREVIOUS=COMMIT for an upgrade
	@target/release/holdfast-chaos --seconds $(or $(SECONDS),300) --seed $(or $(SEED),1) \
		$(if $(PREVIOUS),--previous "$$(deploy/previous.sh $(PREVIOUS))")

fuzz: setup ## Fuzz each parser for some seconds: make fuzz SECONDS=60, with TARGET=packs for one
	@deploy/packages.sh fuzz
	@chaos-tests/fuzz/run $(or $(SECONDS),60) $(TARGET)

bench: everything ## Run the benchmarks; HOLDFAST_BIN_DIR=DIR measures another build of the server
	@$(CARGO) bench --locked --workspace --bench '*'

bench-peers: everything ## Compare with MinIO, SeaweedFS and Syncthing; needs 30 GB of temporary space; ARGS=--help
	@HOLDFAST_PEERS_DIR="$$(deploy/peers.sh)" && export HOLDFAST_PEERS_DIR && target/release/holdfast-bench-peers $(ARGS)

bench-scale: BEFORE ?= 0f86b78
bench-scale: everything ## Compare costs at two cluster sizes with the commit BEFORE; needs 20 GB of temporary space; ARGS=--help
	@before="$$(deploy/previous.sh $(BEFORE))" && target/release/holdfast-bench-scale --before "$$before" $(ARGS)
