# SPDX-License-Identifier: BSD-2-Clause
# make build        the programs, in bin/
# make setup        installs the runtime and other tools that are missing (Debian or FreeBSD, root)
# make demo         builds satld and shows a service start, fail and recover
# make test         the unit tests and the main job end to end
# make test-long    all other tests
# make test-quick   the tests that need no root, in under 3 minutes
# make upgrade-test upgrades a node and a cluster from each release, under load
# make replicated-test  etcd, Patroni and Redis through deploys, drains, reboots and lost nodes
# make simulate     random operations and faults on SEEDS simulated clusters
# make sweep        the simulations and the property tests with new seeds
# make chaos        random operations and faults on real clusters, for CHAOS_TIME
# make clients      Docker's clients on satld and on dockerd, and satl compose against Docker Compose
# make test-race    the tests of PACKAGES with the race detector
# make fuzz         every fuzz target for FUZZTIME
# make vet          gofmt and go vet for both platforms; builds the client for macOS and Windows
# make lint         golangci-lint
# make vulncheck    govulncheck for Linux and FreeBSD; it needs the vulnerability database
# make bench        the measurements of docs/internals/measurements.md
# make install      the programs, service, manual, licenses and completion, below DESTDIR and PREFIX
# make package      the package for FreeBSD, in dist/, on any system
# make release      the packages and clients for all TARGETS, with checksums, in dist/
#
# This file is for both GNU make and FreeBSD's make: no functions, conditionals or pattern rules.

GO      ?= go
VERSION ?= $$(sed -n 's/^const Version = "\(.*\)"/\1/p' internal/util/release/release.go)
COMMIT  ?= $$(git rev-parse --short HEAD 2>/dev/null)
BIN     ?= bin
# Build static programs. With -trimpath, clones in different directories share the build
# cache. Without -buildvcs=false, Go fails in a clone that another user owns, as after su.
# The linker would drop the data for debuggers, so the compiler need not spend time on it.
export CGO_ENABLED=0
GIVEN_GOFLAGS := $(GOFLAGS)
export GOFLAGS=-trimpath -buildvcs=false -gcflags=all=-dwarf=false $(GIVEN_GOFLAGS)
LDFLAGS  = -s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT)
ABS_BIN  = $$(mkdir -p $(BIN) && cd $(BIN) && pwd)
FREEBSD  = [ "$$(uname)" = FreeBSD ]
SETUP    = scripts/$$($(FREEBSD) && echo freebsd || echo debian)-setup
# For tests that drive Docker's CLI.
WITH_TOOLS = scripts/test-tools && PATH="$$PWD/bin/tools:$$PATH"
# A change must not pass or fail by luck. make sweep tries other seeds.
FIXED_SEED = RAPID_SEED=$${RAPID_SEED:-1}

.PHONY: all build setup setup-race demo vet lint vulncheck test test-long test-quick test-race test-race-e2e fuzz upgrade-test replicated-test soak simulate sweep sweep-orchestrator sweep-properties chaos clients bench install package release clean

all: build

# With fewer garbage collections, the compiler is faster.
build:
	GOGC=$${GOGC:-400} $(GO) build -ldflags "$(LDFLAGS)" -o $(BIN)/ ./cmd/satld ./cmd/satl ./cmd/satl-init

setup:
	@$(SETUP)

# The race detector needs a C compiler.
setup-race:
	scripts/debian-setup gcc:build-essential

# It checks the privileges before the build, which takes minutes.
demo:
	@[ "$$(id -u)" = 0 ] || { echo "make demo needs root" >&2; exit 1; }
	@$(FREEBSD) || unshare --net --mount true || { echo "make demo needs to create namespaces; in a container, run it with --privileged" >&2; exit 1; }
	@echo "Installing the tools that are missing"
	@$(SETUP)
	@echo "Building satld. The first build downloads and compiles its modules, which takes a few minutes on 2 cores"
	@$(MAKE) -s build
	@scripts/demo

vet:
	test -z "$$(gofmt -l $$(git ls-files '*.go'))"
	$(GO) vet ./...
	GOOS=freebsd $(GO) vet -tags freebsdhost ./...
	GOOS=freebsd $(GO) build -ldflags "$(LDFLAGS)" -o /dev/null ./cmd/satld ./cmd/satl
	$(GO) vet -tags fakefreebsd ./jail/...
	GOOS=darwin GOARCH=arm64 $(GO) build -ldflags "$(LDFLAGS)" -o /dev/null ./cmd/satl
	GOOS=windows $(GO) build -ldflags "$(LDFLAGS)" -o /dev/null ./cmd/satl

# The first run compiles golangci-lint, which takes some minutes. NEW_LINTERS, and all linters for
# FreeBSD, check the code written since LINT_SINCE, so a shallow clone is not enough.
NEW_LINTERS = errorlint,bodyclose,gosec
LINT_SINCE  = 081a4c5d
lint:
	GOBIN="$$PWD/bin" $(GO) install github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.16.0
	bin/golangci-lint run
	git rev-parse --verify '$(LINT_SINCE)^{commit}' >/dev/null
	bin/golangci-lint run --new-from-rev $(LINT_SINCE) --enable-only $(NEW_LINTERS)
	GOOS=freebsd bin/golangci-lint run --new-from-rev $(LINT_SINCE) --enable $(NEW_LINTERS) --build-tags freebsdhost

# It fails for advisories that the programs' code can reach, unless SECURITY.md says why they do not apply.
VULNDB ?= https://vuln.go.dev
vulncheck:
	GOBIN="$$PWD/bin" $(GO) install golang.org/x/vuln/cmd/govulncheck@v1.11.0
	scripts/vulncheck '$(VULNDB)' linux freebsd

# The two tiers of docs/internals/testing.md. Tests that lack root or a tool are skipped and listed.
# FREEBSD_FLAGS are those of scripts/freebsd-test, such as -c to continue a run.
test:
	@$(SETUP) --if-possible
	@if $(FREEBSD); then scripts/freebsd-test -t short $(FREEBSD_FLAGS); else scripts/test; fi

test-long:
	@$(SETUP) --if-possible $$(grep -qsx ID=debian /etc/os-release && echo chromium:chromium)
	@if $(FREEBSD); then scripts/freebsd-test -t long $(FREEBSD_FLAGS); else scripts/test -long; fi

# Without the end-to-end tests, and those that testutil.Slow skips: they start
# containers, or wait for elections and time limits.
test-quick:
	$(FIXED_SEED) $(GO) test -short $$($(GO) list ./... | grep -v /test/e2e)

PACKAGES ?= $$($(GO) list ./... | grep -v /test/e2e)
# The timers of a synctest bubble share one context of the race detector, which crashes if two threads
# run them at once (golang/go#78156). It finds races with one thread too.
test-race: setup-race
	$(FIXED_SEED) CGO_ENABLED=1 $(GO) test -race -cpu 1 -vet=off -count=1 -timeout 30m $(PACKAGES)

# The end-to-end tests with a daemon that is built with -race. Its reports go to bin/race/report.PID, and
# do not stop it. They fail the target, except for accesses in KNOWN_RACES, which are inside BuildKit.
KNOWN_RACES = builder...withResolveCache..ResolveImageConfig|linter...Linter..Run
RACE = $(ABS_BIN)/race
test-race-e2e: setup-race
	rm -rf $(RACE)
	$(GO) build -o $(RACE)/ ./cmd/satl ./cmd/satl-init ./test/e2e/testapp
	CGO_ENABLED=1 $(GO) build -race -o $(RACE)/ ./cmd/satld
	$(WITH_TOOLS) SATL_E2E_BIN=$(RACE) GORACE="log_path=$(RACE)/report exitcode=0 atexit_sleep_ms=0" \
		$(GO) test -count=1 -timeout 90m -parallel 4 -run '$(RUN)' -skip '^TestLimits' $$(dirname $$(grep -l 'harness\.Main' ./test/e2e/*/main_test.go))
	find $(RACE) -name 'report.*' -exec awk -v RS='=+\n' \
		'/DATA RACE/ && !/[Ww]rite at [^\n]*\n[^\n]*($(KNOWN_RACES))\(\)/ { print; found = 1 } END { exit found }' {} +

FUZZTIME ?= 30s
fuzz: setup
	scripts/fuzz $(FUZZTIME)

# The releases are built from the history of this repository, so a shallow clone is not enough.
RELEASES ?= 9a80fcb 3095a71 c985597 08cc460 bf36332 a70d7a8 5036306
upgrade-test: setup
	src=$$(mktemp -d) && trap 'rm -rf "$$src"' EXIT && for r in $(RELEASES); do \
		out=$(ABS_BIN)/releases/$$r; dirs="$$dirs $$out"; \
		[ -e "$$out/satld" ] || { git archive --prefix $$r/ -o "$$src/tar" $$r && tar -xf "$$src/tar" -C "$$src" && \
			$(GO) -C "$$src/$$r" build -ldflags "-s -w -X main.version=$$r" -o "$$out/" ./cmd/satld ./cmd/satl ./cmd/satl-init; } || exit; \
	done && \
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 90m -v ./test/e2e/cluster -run '^TestUpgrade$$' -rate 40 -releases "$$dirs"

# Databases that replicate themselves, on three nodes. A failed test leaves its logs in bin/replicated.
replicated-test: setup
	mkdir -p $(BIN)/replicated
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 90m -parallel 2 -v -artifacts -outputdir $(ABS_BIN)/replicated ./test/e2e/replicated -run '$(RUN)' -full

# The end-to-end tests that kill leaders, with more kills than in make test-long, and those that
# fill a manager to its limits. Results are in docs/internals/measurements.md. Before them, PostgreSQL goes
# through 200 random deploys and faults on each kind of storage.
soak: setup
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 90m -v ./test/e2e/database -steps 200
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 90m -parallel 1 -v ./test/e2e/cluster -run '^(TestYear|TestSoak|TestLostNode|TestHistory|TestSevenManagers|TestRebalance|TestLimitsFit)$$' \
		-year 200 -seven -rebalance -all-limits -election 5s -rate 40 -kills 30 -lost 5 -history-kills 20 -history-operations 20000

SEED   ?= $$(date +%s)0000
SEEDS  ?= 200
SHRINK ?= true
simulate:
	$(GO) test -count=1 -timeout 0 -v ./test/internal/sim -run '^TestCluster$$/^seed' -seed $(SEED) -seeds $(SEEDS) -shrink=$(SHRINK) -limit 3m

sweep: sweep-properties sweep-orchestrator simulate

# The packages with property tests, or with other tests that take a seed.
sweep-properties: setup
	RAPID_SEED=$(SEED) RAPID_CHECKS=$(SEEDS) scripts/test \
		$$(dirname $$(grep -rlE --include '*_test.go' 'pgregory.net/rapid"|testutil\.Seed\(' .) | sort -u)

sweep-orchestrator:
	$(GO) test -count=1 -timeout 0 ./orchestrator -run '^TestRandomSchedules$$' -seed $(SEED) -schedules $(SEEDS)

# Schedules of operations and faults on real daemons; see docs/internals/simulation.md.
CHAOS_TIME     ?= 10m
CHAOS_SEED     ?= 0
CHAOS_CLUSTERS ?= 3
chaos: setup
	mkdir -p $(BIN)/chaos
	steps=$$([ -z '$(CHAOS_STEPS)' ] || realpath $(CHAOS_STEPS)) && \
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 0 -v -artifacts -outputdir $(ABS_BIN)/chaos ./test/e2e/cluster -run '^TestChaos$$' \
		-chaos $(CHAOS_TIME) -chaos-seed $(CHAOS_SEED) -chaos-clusters $(CHAOS_CLUSTERS) -chaos-steps "$$steps"

# Dockerfiles, Compose files, the test suites of client libraries and lazydocker; see test/clients. DOCKER_PY and
# LAZYDOCKER are the URLs or directories of their repositories. RUN selects tests, as in go test.
DOCKER_PY  ?= https://github.com/docker/docker-py
LAZYDOCKER ?= https://github.com/jesseduffield/lazydocker
RUN ?= .
# TestDifferential plays SEQUENCES seeds from FIRST_SEED, and spends up to SHORTEN on each that fails.
FIRST_SEED ?= 1
SEQUENCES  ?= 6
SHORTEN    ?= 5m
clients: setup
	mkdir -p $(BIN)/clients
	dockerd=$$(scripts/dockerd) && PATH="$$PATH:$${dockerd%/*}" && \
	$(WITH_TOOLS) $(GO) test -count=1 -timeout 3h -v -artifacts -outputdir $(ABS_BIN)/clients ./test/clients -run '$(RUN)' \
		-full -docker-py '$(DOCKER_PY)' -lazydocker '$(LAZYDOCKER)' -engines satld,dockerd \
		-seed $(FIRST_SEED) -sequences $(SEQUENCES) -shorten $(SHORTEN) $(CLIENTS_FLAGS)

bench: setup build
	bench/run

PREFIX ?= /usr/local
install: build
	GO='$(GO)' PREFIX='$(PREFIX)' DESTDIR='$(DESTDIR)' scripts/install $$($(GO) env GOOS) $(BIN)

# The package for FreeBSD, for pkg-add(8). See packaging/freebsd and scripts/mkpackage.
DIST ?= dist
ARCH ?= amd64
package:
	GOTOOLCHAIN=$$(GO='$(GO)' scripts/release-toolchain) && export GOTOOLCHAIN && \
	GOOS=freebsd GOARCH=$(ARCH) $(GO) build -trimpath -ldflags "$(LDFLAGS)" -o $(DIST)/programs/ ./cmd/satld ./cmd/satl ./cmd/satl-init && \
	$(GO) run ./scripts/mkpackage -version "$(VERSION)" -arch $(ARCH) -binaries $(DIST)/programs -out $(DIST) \
		-time $$(git log -1 --format=%ct 2>/dev/null || echo 0)

TARGETS ?= freebsd/amd64 freebsd/arm64 linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
release:
	GO='$(GO)' VERSION="$(VERSION)" LDFLAGS="$(LDFLAGS)" scripts/release '$(DIST)' $(TARGETS)

clean:
	rm -rf $(BIN) $(DIST)
