# Commands for developers, which work in a fresh clone; docs/development.md describes them.
CARGO ?= cargo
NPM ?= npm
ARGS ?=
CARGO_FLAGS ?=
FUZZ_SECONDS ?= 30
RUNS ?= 10
ONLY ?=
MINUTES ?= 10
SEQUENCES ?= 2000

UI_SOURCES := $(shell find admin-ui -type f -not -path '*/node_modules/*' -not -path '*/dist/*' 2>/dev/null)

.PHONY: run package dist cluster test test-all release-check bench bench-cluster bench-resumes bench-school bench-import bench-lessons bench-telephone capacity overload soak failover failure-plot quality conformance gallery animation reference chaos fmt lint node release aws-lc ui fuzz

# The start page and a host's controls, without a login. Flags and a configuration file override these variables.
run cluster: export STARLING_MEETINGS_ACCESS ?= open
run cluster: export STARLING_MEETINGS_DEMO ?= true

## runs a development node with its web pages: make run ARGS="--port 8880"
run: node
	exec target/release/starling --dev $(ARGS)

## builds a Debian package in target/. The version of libc that it requires reads packed relocations, which make the binary smaller.
package: ui
	$(CARGO) rustc --profile dist --bin starling -- -C link-arg=-Wl,-z,pack-relative-relocs
	CARGO="$(CARGO)" node deploy/release/licences.mjs > target/licences.txt
	deploy/debian/build target/dist/starling target target/licences.txt

## builds packages and images for amd64 and arm64 in target/packages; deploy/release/build lists the variables: make dist ARCHITECTURES=arm64
dist: ui
	rm -rf target/packages
	CARGO="$(CARGO)" deploy/release/build target/packages

## runs three nodes on loopback as a cluster; Ctrl-C stops all: make cluster ARGS="--nodes 5"
cluster: node
	exec tests/cluster/three $(ARGS)

## runs the short deterministic tests and a short story of each feature; the last line has the totals
test:
	tests/run $(ARGS)

## runs every test that needs only packages from registries
test-all:
	tests/run --all $(ARGS)

## runs one part of the checks before a release; without PART, it lists them: make release-check PART=helm
release-check:
	tests/run --release "$(PART)" $(ARGS)

## measures rooms and forwarding, joins, large rooms, recordings and standbys, and writes target/bench.md: make bench LIVEKIT_SERVER=FILE RELEASED=FILE
bench: ui
	$(CARGO) build --release -p starling -p starling-bench --features starling-bench/webrtc
	target/release/starling-bench run $(ARGS)
	target/release/starling-bench room --starling target/release/starling $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER)) --output target/bench.md
	target/release/starling-bench join --starling target/release/starling --count 100 --output target/bench.md
	target/release/starling-bench listeners --starling target/release/starling $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER)) --output target/bench.md
	target/release/starling-bench killed-host --starling target/release/starling --output target/bench.md
	target/release/starling-bench capture --starling target/release/starling --output target/bench.md
	target/release/starling-bench compose $(if $(RELEASED),--released $(RELEASED)) --output target/bench.md
	target/release/starling-bench stream --output target/bench.md
	target/release/starling-bench standby --starling target/release/starling --output target/bench.md

## measures clusters of 10 and 100 nodes, and a simulated one of 500
bench-cluster: ui
	$(CARGO) build --release -p starling -p starling-bench
	target/release/starling-bench cluster --starling target/release/starling
	target/release/starling-bench simulated-cluster
	target/release/starling-bench simulated-cluster --metadata

## measures the CPU and memory of telephone calls, and the delay of a long one; needs Debian's sip-tester
bench-telephone: ui
	$(CARGO) build --release -p starling -p starling-voice --bin starling --example floor
	tests/run --install-only
	STARLING_BINARY="$(CURDIR)/target/release/starling" tests/isolate tests/.venv/bin/python tests/capacity/telephone.py $(ARGS)

## measures people per core with each preset of the load test: make capacity LIVEKIT_SERVER=FILE; STARLING_BINARY=FILE skips the build
capacity: $(if $(STARLING_BINARY),,release)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/capacity/run.py \
	  $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER)) $(ARGS)

## measures a school's morning on BigBlueButton's API; STARLING_BINARY=FILE skips the build
bench-school: $(if $(STARLING_BINARY),,release)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/capacity/school.py $(ARGS)

## measures the import of BigBlueButton's recordings; STARLING_BINARY=FILE skips the build
bench-import: $(if $(STARLING_BINARY),,release)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/capacity/imports.py $(ARGS)

## measures how soon the videos of lessons that end together are ready: make bench-lessons ARGS="--lessons 1 --minutes 60"
bench-lessons: ui
	$(CARGO) build --release -p starling -p starling-chaos
	tests/run --install-only
	STARLING_BINARY="$(CURDIR)/target/release/starling" PYTHONPATH=tests/quality tests/.venv/bin/python tests/capacity/lessons.py $(ARGS)

## measures a storm of resumes at an overloaded node; STARLING_BINARY=FILE skips the build
bench-resumes: $(if $(STARLING_BINARY),,release)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/capacity/resumes.py $(ARGS)

## measures sound at up to four times a node's limit: make overload LIVEKIT_SERVER=FILE; STARLING_BINARY=FILE skips the build
overload: $(if $(STARLING_BINARY),,release)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/capacity/overload.py \
	  $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER)) $(ARGS)

## runs three nodes for two hours through faults, and fails if their resources keep growing: make soak MINUTES=30; STARLING_BINARY=FILE skips the build
soak: $(if $(STARLING_BINARY),,node)
	tests/run --install-only
	STARLING_BINARY="$(abspath $(or $(STARLING_BINARY),target/release/starling))" tests/.venv/bin/python tests/soak/run.py \
	  $(if $(filter command line,$(origin MINUTES)),--minutes $(MINUTES)) $(ARGS)

## measures what clients notice of failures, migrations and restarts: make failover RUNS=3 ONLY=drain,move; STARLING_BINARY=FILE skips the build
failover: $(if $(STARLING_BINARY),,ui)
	$(CARGO) build --release -p starling-chaos $(if $(STARLING_BINARY),,-p starling)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" STARLING_CHAOS="$(CURDIR)/target/release/starling-chaos" \
	  tests/.venv/bin/python tests/failover/run.py \
	  --runs $(RUNS) $(if $(ONLY),--only $(ONLY)) $(ARGS)

## draws the plot of docs/failures.md; with JOURNAL=target/failover/journal.jsonl, that run's figures replace the published ones
failure-plot:
	python3 tests/failover/plot.py $(if $(JOURNAL),--journal $(JOURNAL)) $(ARGS)

## measures what a viewer sees on bad lines: make quality ONLY=loss5,thin RUNS=3 LIVEKIT_SERVER=FILE; STARLING_BINARY=FILE skips the build
quality: $(if $(STARLING_BINARY),,ui)
	$(CARGO) build --release -p starling-chaos $(if $(STARLING_BINARY),,-p starling)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" STARLING_CHAOS="$(CURDIR)/target/release/starling-chaos" \
	  tests/.venv/bin/python tests/quality/run.py $(if $(filter command line,$(origin RUNS)),--runs $(RUNS)) $(if $(ONLY),--only $(ONLY)) \
	  $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER)) $(ARGS)

## compares three nodes with LiveKit's server: make conformance LIVEKIT_SERVER=FILE SEQUENCES=100; STARLING_BINARY=FILE skips the build
conformance: $(if $(STARLING_BINARY),,node)
	tests/run --install-only
	STARLING_BINARY="$(or $(STARLING_BINARY),$(CURDIR)/target/release/starling)" tests/.venv/bin/python tests/conformance/run.py \
	  $(if $(LIVEKIT_SERVER),--livekit $(LIVEKIT_SERVER) --sequences $(SEQUENCES)) $(ARGS)

## simulates 10,000 clusters, then injects faults into real nodes; results in target/chaos/report.html: make chaos MINUTES=30
chaos: $(if $(STARLING_BINARY),,ui)
	$(CARGO) run --release -p starling-sim -- --seeds 10000
	$(CARGO) build --release -p starling-chaos $(if $(STARLING_BINARY),,-p starling)
	target/release/starling-chaos run --scenario mixed,deaths,frozen,parted,wishes,crowds --nodes 5 --rooms 8 \
	  --duration $$(($(MINUTES) * 60)) $(ARGS)

## makes pictures of all states of the web pages in target/gallery, and checks them with axe: make gallery ONLY=chat
gallery: admin-ui/node_modules/.package-lock.json
	tests/run --install-only
	cd admin-ui && $(NPM) run build:demo --silent
	node tests/browser/gallery.mjs $(ONLY) $(ARGS)

## records the README's animation of a meeting whose host is killed; STARLING_BINARY=FILE skips the build
animation: $(if $(STARLING_BINARY),,node)
	tests/run --install-only
	STARLING_BINARY="$(abspath $(or $(STARLING_BINARY),target/release/starling))" node tests/browser/animation.mjs $(ARGS)

## writes the settings, commands and routes in docs/reference, and the pages' types; STARLING_BINARY=FILE skips the node's build
reference: $(if $(STARLING_BINARY),,node)
	tests/run --install-only
	STARLING_BINARY="$(abspath $(or $(STARLING_BINARY),target/release/starling))" PYTHONPATH=tests tests/.venv/bin/python -m reference
	UPDATE_TYPESCRIPT=1 $(CARGO) test --workspace --lib --quiet typescript_is_up_to_date

fmt:
	$(CARGO) fmt --all

lint:
	tests/run lint

## builds target/release/starling quickly. The binary needs the pages, so its largest library is compiled while npm downloads.
node:
	@$(MAKE) --no-print-directory -j2 ui aws-lc
	$(CARGO) build --config .cargo/run.toml --workspace --features test-features --bin starling $(CARGO_FLAGS)
	@mkdir -p target/release && ln -f target/debug/starling target/release/starling

## builds target/release/starling with all optimisations, for measurements
release: ui
	$(CARGO) build --release --bin starling

aws-lc:
	MAKEFLAGS= $(CARGO) build -p aws-lc-sys

## builds the web pages, which the binary embeds
ui: admin-ui/node_modules/.built

admin-ui/node_modules/.package-lock.json: admin-ui/package-lock.json
	cd admin-ui && $(NPM) ci --no-audit --no-fund
	@touch $@

admin-ui/node_modules/.built: admin-ui/node_modules/.package-lock.json $(UI_SOURCES)
	cd admin-ui && $(NPM) run build --silent
	@touch $@

## runs each fuzz target for FUZZ_SECONDS; needs the nightly toolchain and cargo-fuzz
fuzz:
	@command -v cargo-fuzz >/dev/null || { echo "cargo-fuzz is missing: cargo install cargo-fuzz"; exit 1; }
	@$(CARGO) +nightly --version >/dev/null 2>&1 || { echo "the nightly toolchain is missing: rustup toolchain install nightly"; exit 1; }
	cd media/fuzz && for target in $$($(CARGO) +nightly fuzz list); do \
	  $(CARGO) +nightly fuzz run "$$target" -- -max_total_time=$(FUZZ_SECONDS) || exit 1; \
	done
