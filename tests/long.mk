# The campaigns, and the other targets that answer one question each. The Makefile includes this
# file, and `make campaigns` lists it by the topics that ##@ marks. .ci/parts says when CI runs each,
# and in which form.

LAST_RELEASE := $(shell awk '/^[0-9.]+ [0-9a-f]/ { commit = $$2 } END { print commit }' internal/release/releases.txt)
PLATFORMS    := linux/amd64 linux/arm64 linux/riscv64 darwin/arm64 windows/amd64 freebsd/amd64
SEEDS        ?= 20
PAIRS        ?= 7
IDLE_REGIONS ?= 10000
PARTS        ?= raw,txn,rights,neighbour

##@ source

.PHONY: layout
layout: ## the prohibited imports, the deterministic core, package comments, links
	$(GO) test -count=1 -v ./tests/layout

.PHONY: api
api: ## compares the exported names with those of the last release (needs git's history)
	$(GO_TEST) -count=1 -v ./tests/api -release $(LAST_RELEASE)

.PHONY: cross
cross: ## cgo-free builds for every platform we promise
	@for p in $(PLATFORMS); do \
		printf '  %-14s ' $$p; \
		GOOS=$${p%/*} GOARCH=$${p#*/} $(GO) build -ldflags '$(LDFLAGS)' -o /dev/null ./cmd/flotilla && echo ok || exit 1; \
	done

.PHONY: cross-check
cross-check: ## type-checks our code for the same platforms, which is much faster
	$(GO_TEST) -count=1 ./tests/layout -run PlatformsTypeCheck -platforms '$(PLATFORMS)'

# These are the oldest release that go.mod accepts, and the newest that we have tried. The go command
# downloads them as modules.
GO_RELEASES  := go$(shell awk '$$1 == "go" { print $$2 }' go.mod) go1.27.5
NETWORK_PKGS := ./network ./internal/probe ./security/... ./internal/rpc/... ./internal/caller ./gateway ./gateway/internal/grpcapi \
	./gateway/internal/httpapi ./scheduler/internal/member ./tests/gateway ./tests/roles

.PHONY: go-releases
go-releases: ## builds the binary with other releases of Go, and runs the tests of networks and TLS (5 minutes for each; GO_RELEASES=go1.27.1)
	for release in $(GO_RELEASES); do \
		GOTOOLCHAIN=$$release $(MAKE) build test BIN=bin/flotilla-$$release PKG='$(NETWORK_PKGS)' || exit 1; \
	done

# The recipes start thousands of short processes, which need not collect their garbage.
.PHONY: readme
readme: build ## every command of the README and the manual, and the examples
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO_TEST) -count=1 -timeout 18m -v ./tests/readme $(README_FLAGS)

.PHONY: production
production: build ## follows the page on production on hosts in namespaces, each with its own systemd (needs root, systemd, ip, curl)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 20m -v ./tests/readme -run TestProduction -systemd

.PHONY: year
year: PLATFORMS = $(shell $(GO) env GOHOSTOS)/$(shell $(GO) env GOHOSTARCH)
year: bin/year/$(LAST_RELEASE).deb packages ## a production cluster under its applications, from an upgrade through replacements and faults to a restore (needs root, systemd, Kubernetes; an hour, or 20 minutes with YEAR_FLAGS=-short)
	$(GO) -C tests/compat/cgv208 build -o $(CURDIR)/bin/year/bank ./bank
	$(GO) -C tools/etcd build -o $(CURDIR)/bin/year/etcd go.etcd.io/etcd/server/v3
	[ $(PLATFORMS) != linux/amd64 ] || $(GO) build -tags stepped -ldflags '$(LDFLAGS) -checklinkname=0' -o bin/year/stepped ./tests/year/stepped
	$(GO) test -count=1 -timeout 2h -v ./tests/year -campaign $(YEAR_FLAGS)

# The checks of the source would read a clone in bin.
bin/year/$(LAST_RELEASE).deb:
	clone=$$(mktemp -d) && trap 'rm -rf $$clone' EXIT && \
		git clone --quiet --no-checkout . $$clone && git -C $$clone checkout --quiet $(LAST_RELEASE) && \
		$(MAKE) -C $$clone packages PLATFORMS=$(PLATFORMS) && install -D $$clone/bin/packages/*.deb $@

.PHONY: packages-test
packages-test: PLATFORMS = $(shell $(GO) env GOHOSTOS)/$(shell $(GO) env GOHOSTARCH)
packages-test: packages ## builds the packages twice, and installs them in empty roots (needs root, dpkg, rpm, systemd-analyze)
	$(GO) -C tools/packages test -count=1 -vet=off .
	$(GO) test -count=1 -vet=off -timeout 30m -v ./tests/packages -run TestPackage -platforms '$(PLATFORMS)'

.PHONY: go-install-test
go-install-test: ## go install from a local git URL, which compiles the product once more
	$(GO) test -count=1 -timeout 30m -v ./tests/packages -run TestGoInstall -install

# make race-short takes the packages that import sync, sync/atomic or errgroup, except the commands.
# It leaves out models and tables, which it knows by their names.
CONCURRENT_PKGS = $(shell $(GO) list -f '{{.ImportPath}} {{join .Imports " "}}' $(RACE_PKGS) | \
	awk '/[ \/]sync( |\/|$$)/ && $$1 !~ /\/cmd\// { print $$1 }')
RACE_MODELS := Model|Simulation|Equals?The|Table(Of|$$)

# In these packages most tests start the same servers, or write until tables are compacted. It takes
# only those that start a goroutine themselves, or have one of these words in their names.
RACE_SAMPLED := backup scheduler/server kv/node engine/badgerdb engine/pebbledb embedded snap \
	gateway/internal/core gateway/internal/httpapi kv/expiry raftstore/logstore
RACE_WORDS := Suite|Beside|Concurren|Context|Stopped|During|AtOnce|Stream|Watch|Followers|Leaders

.PHONY: race-short
race-short: ## like make race, but only the tests of concurrent code (5 minutes)
	@$(GO_RACE) -skip '$(RACE_MODELS)' $(filter-out $(RACE_SAMPLED:%=$(MODULE)/%),$(CONCURRENT_PKGS))
	@$(GO_RACE) -skip '$(RACE_MODELS)|TestSuite/apart=1' $(RACE_SAMPLED:%=./%) \
		-run "$(RACE_WORDS)$$(awk -f tools/concurrent_tests.awk $(RACE_SAMPLED:%=%/*_test.go))"

.PHONY: race-build
race-build: ## compiles the tests of make race-short into the build cache, and runs none
	@CGO_ENABLED=1 GOGC=400 $(GO) list -race -test -export $(CONCURRENT_PKGS) >/dev/null

FUZZ_DIR ?= .
# With a time limit, Go's fuzzer sometimes reports its own deadline as a failure.
FUZZ_INPUTS ?= 10000

.PHONY: fuzz
fuzz: ## run each fuzz test below FUZZ_DIR with FUZZ_INPUTS inputs (10,000)
	@git grep -o '^func Fuzz[A-Za-z0-9_]*' -- '$(FUZZ_DIR)/*_test.go' | { status=0; while IFS=': ' read -r file _ name; do \
		echo "$$name in $$file"; \
		$(GO) -C "$$(dirname "$$file")" test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZ_INPUTS)x -fuzzminimizetime 10x || status=1; \
	done; exit $$status; }

##@ simulations

.PHONY: sim
sim: ## clusters in a simulated world, whole stores by hand, Raft on random schedules, power cuts (SEEDS=20 FIRST_SEED=1)
	$(GO) test -count=1 -timeout 20m ./raftstore -run Simulation -first $(FIRST_SEED) -seeds $(SEEDS)
	$(GO) test -count=1 -timeout 20m ./raft -run 'Random|Stories' -first $(FIRST_SEED) -seeds $$(($(SEEDS) * 200))
	$(GO) test -count=1 -timeout 20m ./raftstore/logstore ./tests/sim/disk -run 'Cut|Crash|Damage|Model'
	$(GO) test -count=1 -timeout 20m -v ./tests/sim -skip 'SameSeed|Corpus|BugsAreCaught' -first $(FIRST_SEED) -seeds $$(($(SEEDS) * 50))
	$(GO) test -count=1 -timeout 20m -v ./tests/sim -run BugsAreCaught -seeds 1000

.PHONY: txn-sim
txn-sim: ## 10,000 seeds of transactions in the simulated world, and 1,400 with keyspaces (90 minutes of CPU)
	$(GO) test -count=1 -timeout 3h -v ./tests/sim -run 'TestSeeds$$/transactions' -seeds 14286 $(SIM_FLAGS)

FIRST_SEED ?= 1
LAST_SEED ?= 10000

.PHONY: watch-sim
watch-sim: ## watches in the simulated world (FIRST_SEED=1 LAST_SEED=10000; 17 minutes of CPU)
	$(GO) test -count=1 -timeout 3h -v ./tests/sim -run 'TestWatches$$' -first $(FIRST_SEED) -last $(LAST_SEED) $(SIM_FLAGS)

.PHONY: expiry-sim
expiry-sim: ## keys with deadlines in the simulated world (FIRST_SEED=1 LAST_SEED=10000; an hour of CPU)
	$(GO) test -count=1 -timeout 3h -v ./tests/sim -run 'TestExpiry$$' -first $(FIRST_SEED) -last $(LAST_SEED) $(SIM_FLAGS)

.PHONY: recovery-sim
recovery-sim: ## loses a majority at every step of a move, a split and a merge, and recovers (SEEDS=20 FIRST_SEED=1)
	$(GO_TEST) -count=1 -timeout 3h ./raftstore -run TestEveryRangeIsServedAfterARecovery -loss-first $(FIRST_SEED) -loss-seeds $(SEEDS)

.PHONY: sequencer-sim
sequencer-sim: ## three gateways of etcd's API in virtual time, with lost, late and repeated messages, pauses and crashes (SEEDS=20 FIRST_SEED=1)
	$(GO_TEST) -count=1 -timeout 3h -v ./gateway/internal/roundtrips -run TestExploration -seed $(FIRST_SEED) -seeds $(SEEDS)

.PHONY: catalog-sim
catalog-sim: ## simulates creations and drops of keyspaces with merges, failovers and lost schedulers
	$(GO) test -count=1 -timeout 30m -run TestSimulation ./scheduler/internal/catalog -seeds 2000 $(SIM_FLAGS)

.PHONY: placement
placement: ## the schedulers in a model of 1,000 stores and 1,000,000 regions, on a virtual clock, with a plan (50 minutes)
	$(GO) test -count=1 -timeout 2h -v ./tests/placement -run TestLargeCluster -stores 1000 -regions 1000000 $(PLACEMENT_FLAGS)

.PHONY: watchers
watchers: ## how soon a change reaches 1,000 watchers of the topology, and 300 stories of slow watchers (3 minutes)
	$(GO) test -count=1 -v ./scheduler/server -run TestWatchLatency -watchers 1000 $(BENCH_FLAGS)
	$(GO) test -count=1 -timeout 30m ./scheduler/internal/topology -run TestWatchersEqualTheScheduler -seeds 300

.PHONY: small-world
small-world: ## every interleaving of small Raft groups (16 seconds)
	$(GO) test ./raft -count=1 -timeout 10m -v -run SmallWorld -world

.PHONY: aging
aging: ## both engines against a model, through thousands of compactions (an hour)
	$(GO) test -count=1 -timeout 0 -v ./tests/aging -duration 1h $(AGING_FLAGS)

##@ releases

.PHONY: compat
compat: build ## real clients of several releases, and go-ycsb, against the built binary (COMPAT_FLAGS=-short for less; PD_CTL=/path/to/pd-ctl for more)
	$(GO) vet -modfile tests/compat/_course/client.mod ./tests/compat/_course
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 40m -parallel 4 -v ./tests/compat $(COMPAT_FLAGS)

.PHONY: upgrade
upgrade: build ## rolling upgrades under load from the last release, and to the next feature level (needs git's history; UPGRADE_FLAGS=-short for less)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 20m -v ./tests/upgrade $(UPGRADE_FLAGS)

##@ faults

.PHONY: chaos
chaos: build ## processes under sixteen writers: 30 times kill -9; five stores killed, stopped and cut off for 60 s; one history of transactions; two backups; watches and backup follow for 60 s; locks with paused holders
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/cluster -cycles 30 -chaos 60s -histories 1 -backups 2 -watch 60s -lock-rounds 10 -strangers cgv207 $(CHAOS_FLAGS)

.PHONY: backup
backup: build ## ten backups of a bank under the faults of chaos, on each engine; backup and restore killed at every file; large values; 1,000 keyspaces; random faults and etcd's keys against models (13 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/cluster -run TestBackupUnderChaos -backups 10 -engine badger
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/cluster -run TestBackupUnderChaos -backups 10 -engine pebble
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/backups -large 80
	$(GO) test -count=1 -timeout 30m -v ./backup -run TestManyKeyspaces -keyspaces 1000
	$(GO) test -count=1 -timeout 30m ./tests/keyspaces -run TestBackupsAgainstAModel -backup-seed $(FIRST_SEED) -backup-seeds 12 -backup-steps 80
	$(GO) test -count=1 -timeout 30m ./backup -run TestEtcdKeyspaceFollowsTheModel -etcd-seed $(FIRST_SEED) -etcd-layers 15
	$(GO) test -count=1 -timeout 30m -v ./backup/internal/layer -run TestALongChain -layers 60480

.PHONY: standby
standby: build console/node_modules ## a standby after faults of both clusters and of S3; banks in three languages and Kubernetes follow planned and unplanned switches; a pair with one site at 0.6.0 (needs Linux, Kubernetes, HAProxy, Python and Node.js; 8 minutes, and three seeds of 2 to 4 minutes; STANDBY_FLAGS="-plant -run Planted")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 2h -v ./tests/standby -campaign -seeds 3 $(STANDBY_FLAGS)

.PHONY: chaos-long
chaos-long: build ## five stores killed, stopped and cut off for 10 minutes
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/cluster -run TestChaos -chaos 10m -strangers cgv207 $(CHAOS_FLAGS)

.PHONY: gateway-chaos
gateway-chaos: build ## histories through two gateways under 15 rounds of faults, checked for linearizability and serializability (2 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 60m -v ./tests/cluster -run TestGatewaysUnderChaos -gateway-rounds 15 $(CHAOS_FLAGS)

.PHONY: txn-chaos
txn-chaos: build ## 30 histories of at least 5,000 transactions under the faults of chaos, in all modes and commit protocols, beside range deletions and a faulty reader, most with collection, some in keyspaces of different histories, checked for isolation (25 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 60m -v ./tests/cluster -run TestTransactionsUnderChaos -histories 30 $(CHAOS_FLAGS)

.PHONY: crash
crash: build ## power cuts on a file system that forgets what was not synced (needs /dev/fuse; 3 minutes)
	$(GO) test -count=1 -timeout 30m -v ./tests/crashfs/... $(CRASH_FLAGS)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/crash -cycles 3 $(CRASH_FLAGS)

.PHONY: failover
failover: build ## the leader of three schedulers is killed, paused and cut off 200 times under load; a member loses its disk (20 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 60m -v ./tests/failover -faults 200 -gap 6s -strangers cgv207 $(FAILOVER_FLAGS)

.PHONY: links
links: build ## cuts each kind of link among stores, schedulers and gateways under load, by refusing and by dropping (12 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 60m -v ./tests/links -parallel 3 $(LINKS_FLAGS)

.PHONY: keyspace-faults
keyspace-faults: build ## kills the scheduler's leader during creations and drops, and recovers keyspaces that have lost replicas (2 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v -run TestProcesses ./tests/keyspaces -fault-rounds 8

##@ clusters

.PHONY: certificates
certificates: ## every role tries every call; 100 changes of all certificates and one of the authority under load (a minute)
	$(GO) test -count=1 -timeout 20m -v ./tests/roles -swaps 100

.PHONY: s3
s3: ## the bucket of backups on SeaweedFS, which checks signatures (needs its program: WEED=/path/to/weed; a minute)
	$(GO) test -count=1 -timeout 10m -v ./backup/internal/bucket -run TestSeaweedFS -weed '$(or $(WEED),weed)'

.PHONY: balance
balance: build ## 500 regions spread over new stores, a store lost and one drained; hot ranges spread, and stay for 10 minutes; zones; merges (15 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 40m -parallel 2 -v ./tests/balance -skip TestPlan -regions 500 -quiet 20s -drain 30s -hold 10m $(BALANCE_FLAGS)

.PHONY: plans
plans: build ## five stores with 500 regions under load: two join and one is drained in one plan; again with the scheduler's leader killed, and with a store killed (15 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 40m -v ./tests/balance -run TestPlan -regions 500 $(PLANS_FLAGS)

.PHONY: balance-short
balance-short: build ## 60 regions spread over new stores, a store lost and one drained (30 seconds)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 10m -v ./tests/balance -run TestStoresComeAndGo $(BALANCE_FLAGS)

.PHONY: containers
containers: build ## validates the container file, Compose file and manifests, and as root runs them in namespaces (needs curl; 1 minute; CONTAINERS_FLAGS=-short)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -C tests/containers -count=1 -timeout 10m -parallel 6 -v -skip '^TestChart' $(CONTAINERS_FLAGS)

.PHONY: chart
chart: build ## helm installs and upgrades the chart on a real kube-apiserver, and as root its pods run in namespaces (needs helm, kubectl, Kubernetes's servers, etcd, curl and the history; 10 minutes)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -C tests/containers -count=1 -timeout 30m -parallel 1 -v -run '^TestChart' $(CHART_FLAGS)

.PHONY: alerts
alerts: build ## a real Prometheus scrapes real clusters: every panel has data, and every alert fires (4 minutes; ALERTS_FLAGS=-short)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 20m -parallel 3 -v ./tests/alerts $(ALERTS_FLAGS)

# With RANGES=small, the next three targets use gateways that treat a few keys as a large range.
ETCD_BIN = $(BIN)$(if $(filter small,$(RANGES)),-small-ranges)

.PHONY: $(BIN)-small-ranges
$(BIN)-small-ranges:
	$(GO) build -ldflags '$(LDFLAGS)' -o $@ ./tests/etcd/smallranges

etcd-compare etcd-storage etcd-robustness: $(filter %-small-ranges,$(ETCD_BIN))

.PHONY: etcd-compare
etcd-compare: build ## 100,000 random requests to three gateways and to an etcd give the same results, while the sequencer fails (Linux, 12 minutes; ETCD_FLAGS="-seed 7")
	FLOTILLA_BIN=$(abspath $(ETCD_BIN)) $(GO) test -count=1 -timeout 50m -v ./gateway/internal/etcdapi -run TestRequestsUnderFaults -episodes 1000 -fault-rounds 4 $(ETCD_FLAGS)

JUDGES = FLOTILLA_BIN=$(abspath $(ETCD_BIN)) $(GO) -C tests/etcd/judges test -count=1 -timeout 1h -v .

.PHONY: etcd-storage
etcd-storage: build ## Kubernetes's storage tests through three gateways, then again with kills, pauses and cuts (Linux, 8 minutes; ETCD_FLAGS="-storage-run Watch")
	$(JUDGES) -run TestStorage $(ETCD_FLAGS)

.PHONY: etcd-robustness
etcd-robustness: build ## etcd's robustness checks, and leases, while servers are killed and paused and the sequencer is cut off (Linux, 8 minutes; ETCD_FLAGS="-run Robustness/leases/stores")
	$(JUDGES) -run 'TestRobustness|TestLeases' $(ETCD_FLAGS)

.PHONY: etcd-kubernetes
etcd-kubernetes: build ## a real Kubernetes moves from etcd, survives faults of the sequencer, is restored and moves back; etcdctl, Patroni and npm's etcd3, also with tokens (needs the programs of tests/etcd/doc.go; 3 minutes; ETCD_FLAGS="-run Etcdctl")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/etcd -programs $(ETCD_FLAGS)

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
.PHONY: clients-lint
clients-lint: clients/typescript/node_modules
	$(call LINT_PYTHON,clients/python/flotilla clients/python/tests)
	$(call LINT_PYTHON,tests/clients/python)
	$(call LINT_PYTHON,tests/standby/banks)
	npm --prefix clients/typescript --silent run lint
	cd tests/clients/typescript && $(CLIENT_TOOLS)/biome ci --error-on-warnings
	cd tests/standby/banks && $(CLIENT_TOOLS)/biome ci --error-on-warnings && $(CLIENT_TOOLS)/tsc

.PHONY: clients
clients: build clients-lint ## lint, install and test the packages for Python and TypeScript, and run a bank and a queue with them while gateways are killed (Linux; needs Node.js, mypy, flake8 and Debian's pip; 90 seconds; CLIENTS_FLAGS="-scale 5 -plant")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 1h -v ./tests/clients -clients $(CLIENTS_FLAGS)

.PHONY: nginx
nginx: ## a real nginx runs the files in deploy/nginx in front of gateways, also through a rolling restart (30 seconds)
	$(GO) test -count=1 -timeout 5m -v ./tests/gateway -run 'TestNginx|TestProxies' -nginx nginx

.PHONY: haproxy
haproxy: ## the same for HAProxy and the files in deploy/haproxy (40 seconds)
	$(GO) test -count=1 -timeout 5m -v ./tests/gateway -run 'TestHAProxy|TestProxies' -haproxy haproxy

.PHONY: transfers
transfers: ## how closely moves of small regions keep to a limit of bandwidth (2 minutes)
	$(GO) test -count=1 -timeout 10m -v ./tests/transfers -run TestFigures -figures

.PHONY: gc-disk
gc-disk: build ## both engines under steady updates of 100,000 keys: the disk stays within twice its size (20 minutes; GC_DISK_FLAGS="-duration 3m")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 0 -parallel 2 -v ./tests/collection -run TestDisk -duration 20m $(GC_DISK_FLAGS)

.PHONY: etcd-steady
etcd-steady: build ## steady updates and leases through etcd's API: disk and memory level off (Linux, an hour; BENCH_FLAGS="-stores 3")
	$(GO) run ./tests/bench etcd-steady -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: queue
queue: build ## both engines under a queue that is appended to, consumed and collected: CPU per message and disk stay flat (20 minutes; QUEUE_FLAGS="-queue 2m")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 0 -parallel 2 -v ./tests/collection -run TestQueue -queue 20m -stores 1 $(QUEUE_FLAGS)

.PHONY: many-keyspaces
many-keyspaces: ## creates and uses 1,000 keyspaces, replaces the scheduler, drops them, and checks that a drop frees the disk
	$(GO) test -count=1 -timeout 60m -v -run TestManyKeyspaces ./tests/keyspaces -keyspaces 1000
	$(GO) test -count=1 -v -run TestCatalogDropFreesTheDisk ./tests/keyspaces -dropped-mib 600

##@ mutants

MUTANTS = $(GO) test -count=1 -vet=off -timeout 4h -v -run 'TestMutants$$' ./tests/mutants

.PHONY: mutants
mutants: ## plants bugs, and fails unless the tests catch each (SUITE=raft; SUITE=list names the suites; MUTANTS_FLAGS=-full runs every rig on each bug)
	$(MUTANTS) -suite '$(or $(SUITE),raft)' $(MUTANTS_FLAGS)

# make txn-mutants is make mutants SUITE=txn. These names cannot be .PHONY, because make applies no
# pattern rule to such a target.
%-mutants:
	$(MUTANTS) -suite '$*' $(MUTANTS_FLAGS)

##@ course

.PHONY: course
course: ## tests the grader and the solutions, and a student's module: every step fails with the gaps, and passes with the reference
	$(GO_TEST) -count=1 -timeout 20m $(COURSE_PKGS)
	$(GO_TEST) -count=1 -timeout 20m -v ./tests/labs/starter -run TestAsAStudent -student

.PHONY: timeline-picture
timeline-picture: ## draws docs/labs/timeline.png from a run of the plain solution (needs Chromium)
	$(MAKE) lab2a.5 SEED=1 TIMELINE=1 SOLUTION=solutions
	chromium --headless $$(test "$$(id -u)" != 0 || echo --no-sandbox) --hide-scrollbars --window-size=1150,890 \
		--screenshot=docs/labs/timeline.png bin/results/timeline-2a.5.html

.PHONY: wrong-solutions
wrong-solutions: grader ## grades each wrong solution with the step that must catch it, and prints the table (LABS="2b 5" for less)
	$(GO) test -C tests/labs/wrong -count=1 -timeout 60m -run TestTable -grader $(abspath bin/grade) -labs '$(LABS)' $(call option,from,FIRST) $(WRONG_FLAGS)

.PHONY: client-go
client-go: grader ## the steps of lab 9e, with an unmodified client-go among the clients (SOLUTION=solutions, RUNS=20)
	$(GO) build -modfile tests/compat/_course/client.mod -o bin/client-go ./tests/compat/_course
	@LAB_CLIENT_GO="$$PWD/bin/client-go" $(GRADE) lab9e

##@ measurements

.PHONY: figures
figures: build ## first put from exec, idle memory, size of the binary; FIGURES_FLAGS asks for others
	$(GO) run ./tests/figures -flotilla $(BIN) $(FIGURES_FLAGS)

.PHONY: region-errors
region-errors: build ## a client's region errors while leaders move, without and with the watch (3 minutes)
	$(GO) run ./tests/figures -flotilla $(BIN) -moving-leaders 20s $(FIGURES_FLAGS)

.PHONY: bench-replica-reads
bench-replica-reads: build ## the CPU of follower reads and stale reads, and the closing of 10,000 idle regions (6 minutes)
	$(GO) run ./tests/figures -flotilla $(BIN) -closing $(IDLE_REGIONS) $(FIGURES_FLAGS)
	$(GO) run ./tests/figures -flotilla $(BIN) -replica-reads $(PAIRS) $(FIGURES_FLAGS)

.PHONY: bench-watch
bench-watch: build ## the time from commit to event, the rate of commits with a watcher, and 1,000 idle watches (4 minutes)
	missed=0; for part in '-watch-load 256' '-watch-idle 16' '-watch-idle $(IDLE_REGIONS)'; do \
		$(GO) run ./tests/figures -flotilla $(BIN) $$part -pairs $(PAIRS) -settle 10s $(FIGURES_FLAGS) || missed=1; \
	done; exit $$missed

.PHONY: bench-keyspaces
bench-keyspaces: build ## API V2 against V1, rights on against off, and the p99 beside a flood (12 minutes; PARTS=rights for less)
	$(GO) run ./tests/figures -flotilla $(BIN) -keyspaces '$(PARTS)' $(FIGURES_FLAGS)

.PHONY: bench-expiry
bench-expiry: build ## the delay of expiries, the memory of ten million deadlines, and the CPU of a put with one (13 minutes)
	$(GO) run ./tests/figures -flotilla $(BIN) -expiry delay,memory,put $(FIGURES_FLAGS)

.PHONY: bench-raw
bench-raw: build ## raw puts and gets on 1, 16 and 256 regions, against etcd (about 25 minutes)
	$(GO) run ./tests/bench -flotilla $(BIN) -ops put,get $(BENCH_FLAGS)

.PHONY: bench-zones
bench-zones: build ## latencies with 2 ms and 30 ms between three zones, against etcd (Linux, 3 minutes)
	$(GO) run ./tests/bench zones -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-scale
bench-scale: build ## the capacity of 3, 6 and 12 stores, from the CPU of the busiest one (Linux, 5 minutes)
	$(GO) run ./tests/bench scale -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-txn
bench-txn: build ## transactions and their reads, against raw keys and etcd (about 20 minutes; BENCH_FLAGS="-only scan")
	$(GO) run ./tests/bench -flotilla $(BIN) -ops txn $(BENCH_FLAGS)

.PHONY: bench-gateway
bench-gateway: build ## puts and gets over HTTP, on raw and transactional keys, against etcd's JSON gateway (2 minutes)
	$(GO) run ./tests/bench -flotilla $(BIN) -ops gateway -engines badger -regions 256 -inflight 256 -pairs 5 -duration 2s $(BENCH_FLAGS)

.PHONY: bench-etcd
bench-etcd: build ## etcd's API in the production cluster, against etcd: requests, watches, locks, leases, failover and aged data (Linux, 15 minutes; BENCH_FLAGS="-run puts")
	$(GO) run ./tests/bench etcd -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-etcd-large
bench-etcd-large: build ## the production cluster beside etcd with 2 GiB, in cgroups, with 8 GiB, with ten million keys and under kube-apiserver; backups, imports and a lost host (Linux, root, kube-apiserver, 52 GiB of disk, hours; BENCH_FLAGS="-states objects -tasks gets")
	$(GO) run ./tests/bench etcd-large -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-ycsb
bench-ycsb: build ## the unmodified go-ycsb, workloads A, B, C and F, on 256 regions and on etcd (7 minutes)
	$(GO) run ./tests/bench -flotilla $(BIN) -ops ycsb $(BENCH_FLAGS)

.PHONY: bench-sustained
bench-sustained: build ## the same sides filled for hours, minute by minute (2.7 hours; BENCH_FLAGS="-sides pebble,etcd -duration 1m")
	$(GO) run ./tests/bench sustained -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-large
bench-large: build ## a store of 3 GB and of 30 GB: what a start, a scan, a split, a snapshot and a check cost (15 minutes, 40 GB of disk)
	$(GO) run ./tests/bench large -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-backup
bench-backup: build ## backup, restore and import against scans and puts, and their cost at 1 GiB and 10 GiB (an hour, 35 GB of disk; BENCH_FLAGS="-parts rates")
	$(GO) run ./tests/bench backup -flotilla $(BIN) $(BENCH_FLAGS)

.PHONY: bench-chains
bench-chains: build ## an incremental backup with 1 % changed against a full one, and the data at risk with backup follow (2 minutes; BENCH_FLAGS="-engine pebble")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/backups -run TestFigures -figures $(BENCH_FLAGS)

.PHONY: bench-standby
bench-standby: build ## a standby's lag under load, its catching up, and its promotion with 20 MiB and 2 GiB (12 minutes, 20 GB of disk; BENCH_FLAGS="-parts lag -share 0.25")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 0 -v ./tests/backups -run TestStandbyFigures -figures $(BENCH_FLAGS)

.PHONY: bench-locks
bench-locks: build ## 1,000 clients on one locked key against one, the time to report a deadlock, late time-outs, and the handover of a released lock (4 minutes; BENCH_FLAGS="-pairs 3 -duration 5s")
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/lockwaits -run TestFigures -figures $(BENCH_FLAGS)

.PHONY: bench-slow
bench-slow: ## what the trace of a write costs, and a list of the slow requests of 100 stores
	$(GO) test -p 1 -run XXX -bench . -benchmem -cpu 1 ./internal/phase ./scheduler/internal/storequery $(BENCH_FLAGS)

.PHONY: bench-snapshots
bench-snapshots: ## a region of 256 MiB, per engine: built, sent and verified, installed and durable
	$(GO) test ./snap -run '^$$' -bench Snapshot -benchtime 2x $(BENCH_FLAGS)

.PHONY: bench-raft
bench-raft: ## a proposal in our Raft core and in etcd's, one process, and what an idle group keeps
	$(GO) test ./raft -run IdleGroups -v -bench Propose -benchtime 1s -count 3 $(BENCH_FLAGS)

.PHONY: gc-latency
gc-latency: build ## the p99 of a load at half capacity while 1,000,000 old versions are collected (4 minutes for each engine)
	FLOTILLA_BIN=$(abspath $(BIN)) $(GO) test -count=1 -timeout 30m -v ./tests/collection -run TestLatency -latency $(BENCH_FLAGS)

.PHONY: gateway-memory
gateway-memory: build ## measure a gateway's memory with 300 clients and values of 6 MiB (Linux, 1 minute)
	FLOTILLA_BIN=$(CURDIR)/bin/flotilla $(GO) test -count=1 -v -run TestMemoryUnderACrowd ./tests/gateway -crowd 300

##@ console

# The console in Chromium, which is taken from $CHROMIUM or the PATH. These targets need Node.js.
CONSOLE_RUN = cd console && FLOTILLA_BIN=$(abspath $(BIN)) node

.PHONY: console-test
console-test: build console-scripts ## test the console in Chromium against real processes (6 minutes)
	$(CONSOLE_RUN) --test --test-concurrency=1 --test-reporter=spec $(CONSOLE_FLAGS) out/*.test.js

.PHONY: console-mutants
console-mutants: console-scripts ## plant bugs in the console's page, and see that its tests fail (15 minutes)
	cd console && node out/mutants.js

.PHONY: console-figures
console-figures: build console-scripts ## measure the console's speed and its cost with 10,000 regions (Linux, 6 minutes)
	$(CONSOLE_RUN) out/figures.js

# With an empty SCREENSHOTS, it writes only the README's picture.
SCREENSHOTS ?= bin/screenshots

.PHONY: console-pictures
console-pictures: build console-scripts ## write docs/console.png, and screenshots of every view to bin/screenshots (6 minutes)
	$(CONSOLE_RUN) out/pictures.js ../docs/console.png $(abspath $(SCREENSHOTS))
