# Flotilla. Only Go is needed; `make race` also needs a C compiler, because the race
# detector does. CI (.ci/run) calls the same targets. The targets for special questions and
# long runs are in tests/long.mk.

GO       ?= go
BIN      ?= bin/flotilla
MODULE   := github.com/flotillakv/flotilla
VERSION  ?= $(shell git describe --tags --match='v[0-9]*' --exact-match --dirty 2>/dev/null)
COMMIT   := $(shell git describe --exclude='*' --always --abbrev=40 --dirty 2>/dev/null)
LDFLAGS  := -s -w -X main.version=$(VERSION) -X $(MODULE)/cmd/flotilla/cli.linkedCommit=$(COMMIT)
TOOL     := $(GO) tool -modfile=tools/go.mod

# Everything but the race detector is built without cgo.
export CGO_ENABLED = 0

# With one set of flags, builds and tests share the compiled packages. The linker drops DWARF from
# both, so the compiler need not write it.
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

# Many tests wait for elections and heartbeats, so more packages run at a time than there are cores.
TEST_JOBS ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))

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
	@awk -f tools/targets.awk -v show=all Makefile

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

GO_RACE = CGO_ENABLED=1 $(GO_TEST) -race -short -timeout 15m $(TEST_FLAGS)

# By default, each process under the race detector sleeps for a second before it exits.
.PHONY: race
race race-short: export GORACE ?= atexit_sleep_ms=0
race: ## run the short tests under the race detector (needs a C compiler)
	@$(GO_RACE) $(RACE_FLAGS) $(RACE_PKGS)

##@ generate

.PHONY: reference
reference: ## generate the pages in docs/reference from the code
	$(GO) test -count=1 ./tests/reference -update

KVPROTO        = $(shell $(GO) list -m -f '{{.Dir}}' github.com/pingcap/kvproto)
KVPROTO_FILES  = $(basename $(notdir $(wildcard $(KVPROTO)/proto/*.proto))) eraftpb
PROTO_FILES    = $(filter-out internal/pb/extpb/%,$(wildcard proto/*/*.proto internal/pb/*/*.proto etcd/*/*.proto))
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

.PHONY: bench
bench: build ## compare the production cluster, and then each engine, with etcd (Linux, 12 minutes)
	$(GO) run ./tests/bench -flotilla $(BIN) $(BENCH_FLAGS)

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

##@ other

.PHONY: starter
starter: ## write a student's module for the course (DIR=../my-course; SOLUTION=9a,9b solves parts)
	@$(GO) run ./tests/labs/starter $(call option,solution,SOLUTION) "$$DIR"

include tests/long.mk

.PHONY: campaigns
campaigns: ## list the other targets: simulations, faults, real clients, benchmarks
	@awk -f tools/targets.awk -v show='$(TOPIC)' tests/long.mk topic=course tests/labs/labs.mk
	@$(if $(TOPIC),,printf '\n%s\n%s\n' \
		'make campaigns TOPIC=faults describes the targets of one topic, and TOPIC=all of every topic.' \
		'make mutants SUITE=list names the suites of mutants.')

.PHONY: clean
clean: ## remove what the other targets have built
	rm -rf bin
