# Flotilla. Only Go is needed; `make race` also needs a C compiler, because the race
# detector does. CI (.ci/run) calls the same targets. The long runs and the benchmarks are
# rows of .ci/parts, which make campaign and make bench start.

GO       ?= go
BIN      ?= bin/flotilla
MODULE   := github.com/flotillakv/flotilla
VERSION  ?= $(shell git describe --tags --match='v[0-9]*' --exact-match --dirty 2>/dev/null)
COMMIT   := $(shell git describe --exclude='*' --always --abbrev=40 --dirty 2>/dev/null)
LDFLAGS  := -s -w -X main.version=$(VERSION) -X $(MODULE)/cmd/flotilla/cli.linkedCommit=$(COMMIT)
TOOL     := $(GO) tool -modfile=tools/go.mod

LAST_RELEASE := $(shell awk '/^[0-9.]+ [0-9a-f]/ { commit = $$2 } END { print commit }' internal/release/releases.txt)
PLATFORMS    := linux/amd64 linux/arm64 linux/riscv64 darwin/arm64 windows/amd64 freebsd/amd64

# Everything but the race detector is built without cgo.
export CGO_ENABLED = 0

# With one set of flags, builds and tests share the compiled packages. The linker drops DWARF from
# both, so the compiler need not write it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

# Test clusters run on the real clock, and more packages than cores would starve them.
TEST_JOBS ?= $(shell getconf _NPROCESSORS_ONLN)

# The models and the linker have small heaps and much garbage, so fewer collections save a fifth of
# their CPU time. Vet is off because `make lint` runs it.
GO_TEST = GOGC=400 $(GO) test -vet=off -p $(TEST_JOBS)

# `make test` has the tests beside the code, and the checks of the source. The other packages in tests/
# belong to `make suites`, `make faults` or `make course`.
SOURCE_PKGS := ./tests/layout/... ./tests/mutants ./tests/reference
FAULT_PKGS  := ./tests/cluster ./tests/crash ./tests/fulldisk ./tests/backups ./tests/crashfs/...
COURSE_PKGS := ./tests/labs/grade ./tests/labs/solutions/...

# go test starts packages in the order of its arguments. The slowest come first, so that the cores
# have other work until these end. Those that mostly wait alternate with those that compute.
SLOW_PKGS := ./cmd/flotilla/cli ./backup ./engine/badgerdb ./raftstore ./tests/gateway ./tests/keyspaces \
	./tests/sim ./kv/client ./gateway/internal/etcdapi ./etcd/etcdstore ./tests/placement ./tests/roles \
	./gateway/internal/roundtrips ./raft ./scheduler/server ./engine/pebbledb ./embedded ./testcluster \
	./kv/txn ./tests/aging ./tests/watches

# `make test PKG=./kv/...` tests only some packages, and EXCEPT=./kv/... leaves some out.
PKG    :=
EXCEPT :=
ALL_PKGS   = $(filter-out $(shell $(GO) list -e $(EXCEPT) $(FAULT_PKGS) $(COURSE_PKGS)),$(shell $(GO) list -e $(SLOW_PKGS) ./...))
IN_TESTS   = $(filter-out $(shell $(GO) list -e $(SOURCE_PKGS)),$(shell $(GO) list -e ./tests/...))
TEST_PKGS  = $(filter-out $(IN_TESTS),$(ALL_PKGS))
SUITE_PKGS = $(filter $(IN_TESTS),$(ALL_PKGS))

PRODUCT    = $(shell $(GO) list ./... | grep -vE '/(tests|examples)/')
CHECK_PKGS = $(PRODUCT) $(SOURCE_PKGS)
# The Raft core has no goroutines, and so no races.
RACE_PKGS ?= $(shell $(GO) list ./... | grep -vE '/(tests|examples|raft)(/|$$)')

.PHONY: help
help:
	@awk -f tools/targets.awk -v show=all Makefile topic=course tests/labs/labs.mk

##@ build

.PHONY: build
build: ## build the binary, bin/flotilla
	GOGC=400 $(GO) build -ldflags '$(LDFLAGS)' -o $(BIN) ./cmd/flotilla

.PHONY: demo
demo: build ## build the binary, and run a temporary cluster until Ctrl-C (DEMO_FLAGS=--load)
	$(BIN) demo $(DEMO_FLAGS)

SITE ?= bin/site

.PHONY: site
site: build ## write the manual as a static site with search (SITE=bin/site)
	$(BIN) manual --write-site '$(SITE)' --front-page README.md

.PHONY: packages
packages: ## build archives, deb and rpm in bin/packages (PLATFORMS=linux/amd64)
	$(GO) -C tools/packages run . -source ../.. $(PLATFORMS)

.PHONY: release
release: ## check a tag, and build its packages and chart in bin/packages (TAG=v1.2.3; needs Helm)
	$(GO) -C tools/packages run . -source ../.. -tag "$${TAG:?name the tag, as in TAG=v1.2.3}" $(PLATFORMS)

##@ test

.PHONY: check
check: lint ## run the linters and the short tests (90 seconds on two cores)
	@$(GO_TEST) -short -timeout 5m $(CHECK_PKGS)

.PHONY: test
test: ## run the tests beside the code, which include whole clusters
	@$(GO_TEST) -timeout 20m $(TEST_FLAGS) $(or $(PKG),$(TEST_PKGS))

.PHONY: suites
suites: ## run the suites in tests/, except those of make faults and make course
	@$(GO_TEST) -timeout 20m $(TEST_FLAGS) $(SUITE_PKGS)

.PHONY: test-all
test-all: ## run make test and make suites together
	@$(GO_TEST) -timeout 20m $(TEST_FLAGS) $(ALL_PKGS)

# Each of these tests loads several servers, so only two packages run at a time. GOGC stays as it
# is, because the servers would inherit it.
.PHONY: faults
faults: build ## test real processes under kills, and as root under power cuts and full disks
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -vet=off -p 2 -timeout 20m $(FAULTS_FLAGS) $(FAULT_PKGS)

.PHONY: stress
stress: ## repeat tests beside a CPU load (PKG=./kv/node RUN=TestName COUNT=20)
	@GO='$(GO)' tools/stress.sh '$(PKG)' '$(value RUN)' '$(or $(COUNT),20)' $(STRESS_FLAGS)

# `make lint EXCEPT=./tools/packages` leaves out one of these.
LINT_MODULES := ./tests/containers ./tests/etcd/judges ./tests/etcd/judges/testserver ./tests/compat/cgv208/bank ./tools/packages

.PHONY: lint
lint: export GOGC = 400
lint: ## run gofmt, go vet and staticcheck, and check the module files
	@out=$$(gofmt -l $$(git ls-files '*.go')); if [ -n "$$out" ]; then echo "gofmt: $$out"; exit 1; fi
	$(GO) vet ./...
	$(TOOL) staticcheck ./...
	$(TOOL) go-check-sumtype ./...
	$(GO) mod verify
	$(GO) mod tidy -diff
	staticcheck=$$($(TOOL) -n staticcheck) && for module in $(filter-out $(EXCEPT),$(LINT_MODULES)); do \
		(echo $$module && cd $$module && $(GO) vet . && "$$staticcheck" . && $(GO) mod tidy -diff) || exit 1; \
	done

# By default, each process under the race detector sleeps for a second before it exits.
.PHONY: race
race: export GORACE ?= atexit_sleep_ms=0
race: ## run the short tests under the race detector (needs a C compiler)
	@CGO_ENABLED=1 $(GO_TEST) -race -short -timeout 15m $(TEST_FLAGS) $(RACE_FLAGS) $(RACE_PKGS)

.PHONY: layout
layout: ## check imports, the deterministic core, package comments and links
	$(GO) test -count=1 -v ./tests/layout

.PHONY: api
api: ## compare the exported names with those of the last release (needs git's history)
	$(GO_TEST) -count=1 -v ./tests/api -release $(LAST_RELEASE)

.PHONY: cross
cross: ## build without cgo for every supported platform
	@for p in $(PLATFORMS); do \
		printf '  %-14s ' $$p; \
		GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) build -ldflags '$(LDFLAGS)' -o /dev/null ./cmd/flotilla && echo ok || exit 1; \
	done

.PHONY: cross-check
cross-check: ## type-check our code for the same platforms, which is much faster
	$(GO_TEST) -count=1 ./tests/layout -run PlatformsTypeCheck -platforms '$(PLATFORMS)'

# The recipes start thousands of short processes, which need not collect their garbage.
.PHONY: readme
readme: build ## run every command of the README and the manual, and the examples
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO_TEST) -count=1 -timeout 18m -v ./tests/readme $(README_FLAGS)

.PHONY: compat
compat: build ## run real clients of TiKV and go-ycsb against the binary (COMPAT_FLAGS=-short; PD_CTL=/path/to/pd-ctl)
	$(GO) vet -modfile tests/compat/_course/client.mod ./tests/compat/_course
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 40m -parallel 4 -v ./tests/compat $(COMPAT_FLAGS)

.PHONY: upgrade
upgrade: build ## test rolling upgrades under load (needs git's history; UPGRADE_FLAGS=-short)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 20m -v ./tests/upgrade $(UPGRADE_FLAGS)

# The examples and the workloads use the package's own linter and compiler.
CLIENT_TOOLS := $(CURDIR)/clients/typescript/node_modules/.bin
LINT_PYTHON   = flake8 --max-line-length 120 $(1) && MYPYPATH=clients/python mypy --strict --cache-dir bin/mypy $(1)

clients/typescript/node_modules: clients/typescript/package-lock.json
	npm --prefix clients/typescript --silent ci --ignore-scripts --no-audit --no-fund
	@touch $@

.PHONY: examples
examples: console/node_modules clients/typescript/node_modules ## lint, type-check and run the examples in Python and TypeScript (needs Node.js, mypy and flake8; 20 seconds)
	$(call LINT_PYTHON,examples/python)
	cd examples/typescript && $(CLIENT_TOOLS)/biome ci --error-on-warnings && $(CLIENT_TOOLS)/tsc
	$(GO) test -count=1 -timeout 5m -v ./tests/gateway -run TestExamples -examples

# The Go test compiles the workload in TypeScript, because that needs the installed package.
.PHONY: clients
clients: build clients/typescript/node_modules ## lint and test the packages for Python and TypeScript (needs Linux, Node.js, mypy, flake8 and Debian's pip)
	$(call LINT_PYTHON,clients/python/flotilla clients/python/tests)
	$(call LINT_PYTHON,tests/clients/python)
	$(call LINT_PYTHON,tests/standby/banks)
	npm --prefix clients/typescript --silent run lint
	cd tests/clients/typescript && $(CLIENT_TOOLS)/biome ci --error-on-warnings
	cd tests/standby/banks && $(CLIENT_TOOLS)/biome ci --error-on-warnings && $(CLIENT_TOOLS)/tsc
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 1h -v ./tests/clients -clients $(CLIENTS_FLAGS)

.PHONY: mutants
mutants: ## plant bugs, and fail unless the tests catch each (SUITE=raft; SUITE=list names the suites)
	$(GO) test -count=1 -vet=off -timeout 4h -v -run 'TestMutants$$' ./tests/mutants -suite '$(or $(SUITE),raft)' $(MUTANTS_FLAGS)

##@ generate

.PHONY: reference
reference: ## generate the pages in docs/reference from the code
	$(GO) test -count=1 ./tests/reference -update

KVPROTO        = $(shell $(GO) list -m -f '{{.Dir}}' github.com/pingcap/kvproto)
KVPROTO_FILES  = $(basename $(notdir $(wildcard $(KVPROTO)/proto/*.proto))) eraftpb
PROTO_FILES    = $(filter-out internal/pb/extpb/%,$(wildcard proto/*/*.proto internal/pb/*/*.proto))
PROTO_IMPORTS  = -I . -I $(KVPROTO)/proto -I $(KVPROTO)/include
PROTO_PACKAGES = $(foreach p,$(KVPROTO_FILES),$(p).proto=github.com/pingcap/kvproto/pkg/$(p)) \
	$(foreach p,gogoproto/gogo rustproto google/protobuf/descriptor,$(p).proto=unused/$(p))

# The stubs of feedpb and topologypb go to internal packages, whose comments give the reason.
.PHONY: proto
proto: ## generate the Go code of our .proto files (needs protoc)
	$(GO) build -o bin/protoc-gen-ext ./internal/pb/extpb/generator
	protoc --plugin=bin/protoc-gen-ext --ext_out=paths=source_relative:. internal/pb/extpb/ext.proto
	$(GO) build -o bin/protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
	@protoc --plugin=bin/protoc-gen-go $(PROTO_IMPORTS) --go_out=module=$(MODULE):. $(PROTO_PACKAGES:%=--go_opt=M%) $(PROTO_FILES)
	GOBIN=$(CURDIR)/bin $(GO) install google.golang.org/grpc/cmd/protoc-gen-go-grpc@v1.6.2
	@protoc --plugin=bin/protoc-gen-go-grpc $(PROTO_IMPORTS) --go-grpc_out=module=$(MODULE):. $(PROTO_PACKAGES:%=--go-grpc_opt=M%) $(PROTO_FILES)

# The console's built files are committed, so only these targets need Node.js.
CONSOLE_DIST := scheduler/internal/console/dist
SITE_DIST    := cmd/flotilla/internal/manual/dist
NPM          := npm --prefix console --silent

console/node_modules: console/package-lock.json
	$(NPM) ci --ignore-scripts --no-audit --no-fund
	@touch $@

.PHONY: console-scripts
console-scripts: console/node_modules
	@$(NPM) run scripts

.PHONY: console
console: console-scripts ## build the console's page and the site's script from console/src (needs Node.js)
	cd console && node out/build.js ../$(CONSOLE_DIST) && node out/build-site.js ../$(SITE_DIST)

##@ test

.PHONY: console-lint
console-lint: console-scripts ## lint and type-check the console, and check its committed build
	$(NPM) run lint
	cd console && node out/build.js out/dist && node out/build-site.js out/site-dist
	@diff -rq console/out/dist $(CONSOLE_DIST) && diff -rq console/out/site-dist $(SITE_DIST) || \
		{ echo "run make console, and commit the result"; exit 1; }

# Chromium is taken from $CHROMIUM or the PATH.
.PHONY: console-test
console-test: build console-scripts ## test the console in Chromium against real processes (6 minutes)
	cd console && FLOTILLA_BIN=$(abspath $(BIN)) node --test --test-concurrency=1 --test-reporter=spec $(CONSOLE_FLAGS) out/*.test.js

##@ campaigns

# Some systems have NAME in the environment, so only the command line sets these two. A variable
# such as BENCH_FLAGS means the same as FLAGS, and is not silently ignored.
NAME  :=
FLAGS  = $(foreach v,$(filter %_FLAGS,$(.VARIABLES)),$(if $(filter command,$(origin $(v))),$($(v))))

ROWS     = $(shell awk '/^[a-z]/ { gsub(",", " ", $$1); print $$1 }' .ci/parts)
CAMPAIGN = CI_SEED=$(or $(SEED),$(FIRST_SEED),$(CI_SEED)) .ci/run campaign

.PHONY: campaigns
campaigns: ## list the long tests and the benchmarks (TOPIC=faults describes those of one topic)
	@awk -f tools/targets.awk -v show='$(TOPIC)' .ci/parts
	@$(if $(TOPIC),,printf '\n%s\n%s\n' \
		'make campaign NAME=chaos runs a campaign, and make bench NAME=etcd a benchmark.' \
		'make campaigns TOPIC=faults describes those of one topic, and TOPIC=all those of every topic.')

.PHONY: campaign
campaign: ## run a long test (NAME=chaos; FLAGS='-run TestChaos' adds flags, and SEED=7 repeats a seed)
	@$(CAMPAIGN) '$(NAME)' $(FLAGS)

.PHONY: bench
bench: build ## compare the production cluster and each engine with etcd (Linux, 12 minutes), or run another benchmark (NAME=etcd FLAGS='-run puts')
ifeq ($(NAME),)
	$(GO) run ./tests/bench -flotilla $(BIN) $(or $(strip $(FLAGS)),$(BENCH_FLAGS))
else
	@$(CAMPAIGN) '$(or $(filter bench-$(NAME),$(ROWS)),$(NAME))' $(FLAGS)
endif

# The rows of .ci/parts build these programs.
.PHONY: small-ranges
small-ranges:
	$(GO) build -ldflags '$(LDFLAGS)' -o bin/flotilla-small-ranges ./tests/etcd/smallranges

.PHONY: year-programs
year-programs: PLATFORMS = $(shell $(GO) env GOHOSTOS)/$(shell $(GO) env GOHOSTARCH)
year-programs: bin/year/$(LAST_RELEASE).deb packages
	$(GO) -C tests/compat/cgv208 build -o $(CURDIR)/bin/year/bank ./bank
	$(GO) -C tools/etcd build -o $(CURDIR)/bin/year/etcd go.etcd.io/etcd/server/v3
	[ $(PLATFORMS) != linux/amd64 ] || $(GO) build -tags stepped -ldflags '$(LDFLAGS) -checklinkname=0' -o bin/year/stepped ./tests/year/stepped

# The checks of the source would read a clone in bin.
bin/year/$(LAST_RELEASE).deb:
	clone=$$(mktemp -d) && trap 'rm -rf $$clone' EXIT && \
		git clone --quiet --no-checkout . $$clone && git -C $$clone checkout --quiet $(LAST_RELEASE) && \
		$(MAKE) -C $$clone packages PLATFORMS=$(PLATFORMS) && install -D $$clone/bin/packages/*.deb $@

.PHONY: plots
plots: ## draw the manual's charts of performance from tests/bench/results, without measuring
	$(GO) run ./tests/bench plots

# The course. Here the targets that grade take the product as the solution, or with
# SOLUTION=solutions the plain solutions. The reference of lab 9 keeps the plain store.
SOLUTION    ?= reference
LABS_ROOT   := ./tests/labs
SOLVED_DIR   = $(or $(wildcard tests/labs/$(SOLUTION)),$(error SOLUTION=$(SOLUTION) cannot be graded: choose reference or solutions. Only make starter takes parts))
GRADE_FLAGS  = -dir tests/labs/solutions -submission $(SOLVED_DIR) -results bin/results $(if $(filter-out tests/labs/reference,$(value SUBMISSION)),,-keep lab9)
include tests/labs/labs.mk

##@ course

.PHONY: starter
starter: ## write a student's module for the course (DIR=../my-course; SOLUTION=9a,9b solves parts)
	@$(GO) run ./tests/labs/starter $(call option,solution,SOLUTION) "$$DIR"

.PHONY: course
course: ## test the grader and the solutions, and a student's module: every step fails with the gaps, and passes with the reference
	$(GO_TEST) -count=1 -timeout 20m $(COURSE_PKGS)
	$(GO_TEST) -count=1 -timeout 20m -v ./tests/labs/starter -run TestAsAStudent -student

.PHONY: timeline-picture
timeline-picture: ## draw docs/labs/timeline.png from a run of the plain solution (needs Chromium)
	$(MAKE) lab2a.5 SEED=1 TIMELINE=1 SOLUTION=solutions
	chromium --headless $$(test "$$(id -u)" != 0 || echo --no-sandbox) --hide-scrollbars --window-size=1150,890 \
		--screenshot=docs/labs/timeline.png bin/results/timeline-2a.5.html

.PHONY: wrong-solutions
wrong-solutions: grader ## grade each wrong solution with the step that must catch it, and print the table (LABS="2b 5" for less)
	$(GO) test -C tests/labs/wrong -count=1 -timeout 60m -run TestTable -grader $(abspath bin/grade) -labs '$(LABS)' $(call option,from,FIRST) $(WRONG_FLAGS)

.PHONY: client-go
client-go: grader ## grade the steps of lab 9e, with an unmodified client-go among the clients (SOLUTION=solutions, RUNS=20)
	$(GO) build -modfile tests/compat/_course/client.mod -o bin/client-go ./tests/compat/_course
	@LAB_CLIENT_GO="$$PWD/bin/client-go" $(GRADE) lab9e

##@ other

.PHONY: clean
clean: ## remove what the other targets have built
	rm -rf bin

# A goal that names a row of .ci/parts gets the right command. Without this, make backup would find
# the folder of that name, and succeed.
OTHER_GOALS := $(filter-out $(shell sed -n 's/^\.PHONY: //p' $(MAKEFILE_LIST)),$(MAKECMDGOALS))
$(foreach goal,$(OTHER_GOALS),$(if $(filter $(goal),$(ROWS)),\
	$(error $(goal) is not a target: run make $(if $(filter bench-%,$(goal)),bench NAME=$(goal:bench-%=%),campaign NAME=$(goal)))))
