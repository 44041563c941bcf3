# EggsFS. `make` lists the targets.

GO        ?= go
BIN       := bin
# The timeout is for all tests of a package, and only a hang may reach it: ./jepsen takes 9 minutes on two slow cores.
TESTFLAGS ?= -count=1 -timeout=30m
# What takes longest starts first. Both wait much of the time, and early on other tests use the CPU meanwhile.
PKG       ?= ./jepsen ./internal/metrics/alerts ./...
# 1: the most expensive tests run a sample of their seeds, rounds and crash points (seed.Sample).
SAMPLE    := 1
TOOL      := $(GO) run -modfile=$(CURDIR)/tools/go.mod
# The S3 gateway is a Go module of its own, which ./... leaves out.
S3        := cmd/eggss3
# Go skips the folder in ./... for its underscore.
PATCHED   := $(GO) run ./internal/testing/mutants/overlay $(BIN)/_patched
VERSION   := $(shell git describe --always --dirty 2>/dev/null || echo unknown)
LDFLAGS   := -X eggsfs/eggs.BuildVersion=$(VERSION)

# What the sharing workloads of the fault harness run.
NEEDS_SHARING := tools/needs.sh fusermount3 ip nft git && \
  { /usr/bin/python3 -c 'import filelock' 2>/dev/null || tools/needs.sh python3-filelock; }

PREFIX    ?= /usr/local
# The programs that users get, beside the S3 gateway.
RELEASED  := ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse ./cmd/eggsfs

.DEFAULT_GOAL := help
.PHONY: help build cluster test test-full test-main test-s3 explore s3 e2e race lint vet staticcheck guards golden fuzz grow measure-grow upgrade
.PHONY: small-blocks scale
.PHONY: jepsen jepsen-short jepsen-operator jepsen-sharing jepsen-datasets jepsen-copies jepsen-growth programs-sharing soak
.PHONY: alerts release install uninstall deb deb-test image module
.PHONY: programs measure-leases models sim sim-mounts sim-mounts-mutants sim-mutants sim-features sim-safety sim-whole
.PHONY: bench bench-large bench-peers bench-s3 mutants proto needs clean

help: ## list the targets
	@echo "EggsFS: make TARGET"
	@echo
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## (.*)/  \1|\2/' | awk -F'|' '{ printf "%-14s %s\n", $$1, $$2 }'
	@echo
	@echo "New here?  make cluster    a three-node cluster, mounted at run/mnt, until Ctrl-C"
	@echo "           make test       everything that must be green before a change lands"

build: ## build the binaries into bin/
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/...
	$(GO) build -C $(S3) -ldflags '$(LDFLAGS)' -o $(abspath $(BIN))/ .

cluster: ## start three nodes on loopback under run/, mount at run/mnt, stop on Ctrl-C
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse
	@tools/needs.sh fusermount3
	@$(BIN)/eggs dev --nodes 3 --data run --mount run/mnt

# Programs link faster without debug information.
test: LDFLAGS += -w
test: needs vet build ## run every test that gates a change, and jepsen-short; a skipped test fails when root
	@echo "Random tests use EGGS_SEED=$(or $(EGGS_SEED),1)"
	@# Many tests wait, so others and the linter run beside them. PKG=… asks for the main module's only.
	@EGGS_TEST_BIN=$(abspath $(BIN)) EGGS_TEST_SAMPLE=$(SAMPLE) \
	  $(MAKE) --no-print-directory -j3 test-main staticcheck $(if $(filter file,$(origin PKG)),test-s3)
	@$(MAKE) --no-print-directory -o build jepsen-short

test-full: ## run make test with all seeds, rounds and crash points, instead of a sample
	@$(MAKE) --no-print-directory test SAMPLE=0

explore: ## run test-full ROUNDS (10) times, each with a new seed and in a new order, until one fails (an hour)
	@for round in $$(seq $(or $(ROUNDS),10)); do \
	  seed=$$(( $$(od -An -N3 -tu4 /dev/urandom) + 2 )); flags="$(TESTFLAGS) -shuffle=$$seed"; \
	  $(MAKE) --no-print-directory test-full EGGS_SEED=$$seed TESTFLAGS="$$flags" || \
	    { echo "To repeat: make test-full EGGS_SEED=$$seed TESTFLAGS='$$flags'"; exit 1; }; \
	done

# -vet=off: lint did it.
test-main:
	@mkdir -p $(BIN)
	$(TOOL) gotest.tools/gotestsum --format pkgname --jsonfile $(BIN)/test.json -- -vet=off $(DEFAULT_GC) -p 3 $(TESTFLAGS) $(PKG)
	@tools/noskip.sh $(BIN)/test.json

test-s3: needs ## test the S3 gateway; part of test
	@tools/needs.sh /usr/bin/aws /usr/bin/s3cmd /usr/bin/rclone /usr/bin/restic
	@mkdir -p $(BIN)
	cd $(S3) && $(TOOL) gotest.tools/gotestsum --format pkgname --jsonfile $(abspath $(BIN))/test-s3.json -- -vet=off $(DEFAULT_GC) $(TESTFLAGS) ./...
	@tools/noskip.sh $(BIN)/test-s3.json

s3: needs ## run the long tests of the S3 gateway, including versitygw's suite (minutes)
	@tools/needs.sh /usr/bin/aws /usr/bin/s3cmd /usr/bin/rclone /usr/bin/restic
	$(GO) test -C $(S3) -tags s3 ./blackbox -count=1 -timeout=3600s -v

e2e: needs ## copy whole trees in, kill nodes, compare byte by byte, remove, look for leftovers (minutes)
	$(GO) test -tags e2e ./jepsen -run 'FullTrees' -count=1 -timeout=3600s -v

programs: needs ## git, SQLite, editors, numpy and others change files on a mount, in place (2 minutes, as root)
	@tools/needs.sh git sqlite3 vim emacs nano expect gcc rsync
	@/usr/bin/python3 -c 'import h5py, numpy' 2>/dev/null || tools/needs.sh python3-h5py python3-numpy
	$(GO) test -tags programs ./fuse -run TestPrograms -count=1 -timeout=1800s -v

programs-sharing: build ## SQLite, filelock, git, tail and others share files between two and three mounts (3 minutes, as root)
	@$(NEEDS_SHARING)
	@for mounts in 2 3; do for behind in false true; do \
	  $(BIN)/eggsjepsen run --nodes 3 --time 8s --pace 100ms --workload sharing --nemesis none --brief --seed 1 \
	    --mounts $$mounts --write-behind=$$behind --out run/programs $(JEPSEN) || exit 1; done; done

race: needs ## run the tests under the race detector (minutes)
	$(GO) test -race -p 2 $(TESTFLAGS) $(PKG)
	$(GO) test -C $(S3) -race $(TESTFLAGS) ./...

lint: vet staticcheck ## vet, staticcheck, gofumpt

# Compilers, linkers and linters spend much of their time collecting garbage. Tests keep the default: some bound memory.
build test-main test-s3 vet staticcheck: export GOGC = 400
DEFAULT_GC := -exec 'env -u GOGC'

vet:
	@$(GO) vet -tags e2e,grow,guards,measure,mutants,programs,upgrade ./...
	@# The planted bugs must compile.
	@$(GO) build -overlay=$$($(PATCHED)) ./internal/node ./fuse
	@$(GO) vet -C $(S3) -tags s3 ./...
	@out=$$($(TOOL) mvdan.cc/gofumpt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); \
	  if [ -n "$$out" ]; then echo "not gofumpt-ed:"; echo "$$out"; exit 1; fi

staticcheck:
	@$(TOOL) honnef.co/go/tools/cmd/staticcheck ./...
	@cd $(S3) && $(TOOL) honnef.co/go/tools/cmd/staticcheck ./...

sim: ## simulate the metadata layer with SEEDS (2000) seeds; SEED=n replays one (10 minutes)
	@$(GO) test ./internal/testing/sim -run TestSeeds -count=1 -timeout 7200s \
	  -args $(if $(SEED),-seed $(SEED),-seeds $(or $(SEEDS),2000)) $(SIM)

sim-mutants: ## plant known bugs in the metadata, one by one, and check that the simulation finds each (a minute)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./internal/testing/sim -run TestMutants -count=1 -timeout 7200s -v -args $(SIM)

models: needs ## run the model tests of the client, leases, spool files and FUSE with more seeds than make test (minutes)
	$(GO) test ./client -run TestModel -count=1 -timeout 2h -rapid.checks=200
	$(GO) test ./internal/model/lease -run TestModel -count=1 -timeout 2h -seeds 500
	$(GO) test ./internal/mount/spool -run Model -count=1 -timeout 2h -runs 100
	$(GO) test ./fuse -run TestRandom -count=1 -timeout 2h -runs 100 -change-runs 10

sim-mounts: ## check several mounts for RUNS (300) seeds of single calls and SHARING_RUNS (50) of concurrent ones; SEED=n repeats one (5 minutes)
	$(if $(SEED),EGGS_SEED=$(SEED)) $(GO) test ./internal/testing/mounts -count=1 -timeout 24h \
	  -args $(if $(SEED),-runs 1 -sharing-runs 1,-runs $(or $(RUNS),300) -sharing-runs $(or $(SHARING_RUNS),50))

sim-mounts-mutants: ## plant known bugs in close, rename, write conflicts, locks and eviction, and check that sim-mounts finds each (2 minutes)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./internal/testing/mounts -run TestMutants -count=1 -timeout 7200s -v

sim-whole: ## simulate RUNS (20) in-process clusters with a fake clock and seeded faults; SEED=n replays one
	EGGS_WHOLE_RUNS=$(or $(RUNS),20) EGGS_WHOLE_ONLY=$(SEED) $(GO) test ./internal/testing/whole -count=1 -v -timeout 24h

sim-features: ## check random operations of all features against a model, for RUNS (200) seeds; SEED=n repeats one (25 minutes)
	EGGS_MODEL_RUNS=$(if $(SEED),1,$(or $(RUNS),200)) EGGS_MODEL_FROM=$(or $(SEED),$(FROM)) EGGS_MODEL_OPS=$(OPS) \
	  $(GO) test ./internal/testing/whole -run '^TestModel$$' -count=1 -v -timeout 24h

sim-safety: ## check for RUNS (20) seeds that a healthy status means that all files are safe (a minute)
	@for s in $$(seq $(or $(RUNS),20)); do EGGS_SEED=$$s $(GO) test ./internal/testing/whole -count=1 -run HealthyMeansSafe || exit 1; done

mutants: ## plant known bugs in the binaries, one by one, and check that the fault harness finds each (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@mkdir -p $(BIN)/mutants && $(GO) build -overlay=$$($(PATCHED)) -o $(BIN)/mutants/ ./cmd/...
	@$(BIN)/mutants/eggsjepsen mutants $(JEPSEN)

guards: ## remove each guard against a race in turn, and check that its test fails (3 minutes)
	$(GO) test -tags guards ./internal/testing/arch -run Guards -count=1 -v -timeout 3600s

golden: ## rewrite the golden files of the script tests, docs/reference.md and the example configuration files; review the diff
	$(GO) test ./eggs ./wire ./raftshard ./cdc ./internal/testing/arch ./internal/metrics/alerts ./cmd/eggsnode -run 'Golden|Script|Help' -update
	$(GO) test -C $(S3) . -run Golden -update

fuzz: ## fuzz the network decoders, a minute each
	@for t in $$(grep -rhoE 'func (Fuzz[A-Za-z]+)' wire --include=*_test.go | cut -d' ' -f2); do \
	  $(GO) test ./wire -run xxx -fuzz "^$$t$$" -fuzztime 60s || exit 1; done

bench: build ## run the benchmarks against their targets; prints a table, writes bin/bench.json (30 minutes; BENCH_SHORT=1: 5)
	@tools/needs.sh fusermount3 ip git tar
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench

bench-large: build ## 100,000 and 1,000,000 files against 10,000: create and stat rates, memory of the servers (15 minutes)
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --million

bench-peers: build ## compare a mount with go-fuse loopback, SeaweedFS and JuiceFS (25 minutes; needs weed, juicefs, redis-server)
	@tools/needs.sh fusermount3 git tar
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --peers

bench-s3: build ## compare eggss3 with versitygw over a folder and SeaweedFS's gateway (12 minutes; needs versitygw, weed)
	@$(GO) build -C $(S3) -o $(abspath $(BIN))/ ./s3load
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --parts s3

grow: build scale ## scale, and long tests of growing, shrinking, repair and a million files (about an hour, as root)
	$(GO) test -tags grow ./client -run ListWhileChanging -count=1 -v -timeout 600s
	$(GO) test -tags grow ./jepsen -run 'Grow|Repair' -count=1 -v -timeout 3600s
	$(GO) test -tags grow ./internal/maintenance/fsck -run Million -count=1 -v -timeout 3600s

scale: ## count the work of large clusters and shards, with made-up disks, nodes and clients (half an hour, 15 GB in TMPDIR)
	$(GO) test -tags grow -p 1 -run '^TestScale.' -count=1 -v -timeout 3600s ./gossip \
	  $(addprefix ./internal/,maintenance/backup maintenance/fsck maintenance/repair node model/placement raft/raftgroup \
	    blockstore/scrub testing/whole)

measure-grow: ## measure disk fill (FILL_MIB=20480), replica moves (FILES=1000000) and repair MB/s (half an hour)
	$(GO) test -tags grow ./jepsen -run 'TestMeasure(Fill|Move|Repair)' -count=1 -v -timeout 7200s

small-blocks: ## put BLOCKS (1000000) blocks of 4 KiB on one disk: files, memory, start time, space after erasing (8 GiB in TMPDIR)
	SEGMENT_BLOCKS=$(or $(BLOCKS),1000000) $(GO) test ./internal/blockstore/segment -run TestScale -count=1 -v -timeout 3600s

measure-leases: ## measure the cost of HOLDERS (1000) leases on one directory: changes, renewals, memory (2 minutes)
	$(GO) test -tags grow ./jepsen -run TestMeasureHolders -count=1 -v -timeout 600s

upgrade: needs ## upgrade a cluster from each release, or FROM=commit, while clients work (10 minutes each, as root)
	EGGS_UPGRADE_FROM=$(FROM) $(GO) test -tags upgrade ./jepsen -run UpgradeFromRelease -count=1 -v -timeout 3600s

jepsen: build ## five nodes, all workloads, mixed faults; report in run/jepsen (about 10 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 7m $(JEPSEN)

jepsen-short: build ## three nodes, half a minute of faults (a minute and a half in all, as root); part of test
	@tools/needs.sh fusermount3 ip nft
	@# The same faults each time: a gate does not depend on chance.
	@$(BIN)/eggsjepsen run --nodes 3 --time 30s --seed 280372 --nemesis kill-one,partition-leader,power-all,pause-one $(JEPSEN)

jepsen-operator: build ## three nodes, 20 seeds of operator mistakes; reports in run/operator (half an hour, as root)
	@tools/needs.sh fusermount3 ip nft
	@# 17s is the shortest time in which these seeds have each mistake four times. At this pace repair keeps up on 2 cores.
	@$(BIN)/eggsjepsen run --nodes 3 --time 17s --pace 200ms --nemesis operator --seed 1 --runs 20 --out run/operator $(JEPSEN)

jepsen-sharing: build ## programs share files between three mounts under faults; SEEDS (30), JOBS (4) at once (20 minutes, as root)
	@$(NEEDS_SHARING)
	@$(BIN)/eggsjepsen run --nodes 3 --time 90s --pace 500ms --workload sharing --nemesis sharing --one-write-behind --brief \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),4) --out run/sharing $(JEPSEN)

jepsen-datasets: build ## files of 16 KiB to 4 MiB under power loss, rot and full disks; SEEDS (30), JOBS (4) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 3 --time 30s --pace 600ms --workload datasets --nemesis datasets --one-write-behind \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),4) --out run/datasets $(JEPSEN)

jepsen-copies: build ## files that share spans, with snapshot=0, lost disks and kills; SEEDS (30), JOBS (3) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 30s --pace 150ms --workload copies --one-write-behind \
	  --nemesis replace,rot-blocks,kill-one,kill-mount,leaders,power-all \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),3) --out run/copies $(JEPSEN)

jepsen-growth: build ## five nodes that grow, shrink, lose a node and repair blocks; SEEDS (20), JOBS (2) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 40s --pace 400ms --workload files,ledger,blocks,undelete,replicas \
	  --nemesis grow,replace,rot-blocks,unreadable-blocks,kill-one \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),2) --out run/growth $(JEPSEN)

alerts: build ## inject the fault behind each alert, and check which alerts fire (4 minutes, as root)
	@tools/needs.sh fusermount3 ip promtool
	@$(BIN)/eggsjepsen alerts $(JEPSEN)

soak: build ## inject all kinds of seeded faults for SOAK (8h), until the first failure
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 2m --nemesis all --soak $(or $(SOAK),8h) --out run/soak $(JEPSEN)

release:
	$(GO) build -trimpath -ldflags '-s -w $(LDFLAGS)' -o $(BIN)/release/ $(RELEASED)
	$(GO) build -C $(S3) -trimpath -ldflags '-s -w $(LDFLAGS)' -o $(abspath $(BIN))/release/ .

install: release ## install programs, manual pages, completion and units below PREFIX (/usr/local) and DESTDIR
	@DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' tools/install.sh $(BIN)/release

uninstall: release ## remove the installed files, except the configuration
	@DESTDIR='$(abspath $(BIN))/uninstall' PREFIX='$(PREFIX)' tools/install.sh $(BIN)/release $(BIN)/installed
	@rm -rf $(BIN)/uninstall && sed 's|^|$(DESTDIR)|' $(BIN)/installed | xargs -d '\n' rm -f

deb: release ## build a Debian package in dist/
	@tools/deb.sh $(BIN)/release

deb-test: ## install the package in dist/ on a bare Debian, in a container: a cluster, a mount by fstab, purge (as root)
	@tools/needs.sh debootstrap systemd-nspawn
	@tools/deb-test.sh

image: ## build the container image localhost/eggsfs, by buildah, podman or docker
	$(GO) build -trimpath -tags netgo,osusergo -ldflags '-s -w -extldflags -static $(LDFLAGS)' -o $(BIN)/image/ $(RELEASED)
	$(GO) build -C $(S3) -trimpath -tags netgo,osusergo -ldflags '-s -w -extldflags -static $(LDFLAGS)' -o $(abspath $(BIN))/image/ .
	@tools/image.sh $(BIN)/image

module: ## export a git repository to OUT with the module path MODULE (github.com/you/eggsfs), for publishing
	@tools/module.sh '$(MODULE)' '$(OUT)'

proto: ## generate code from the .proto files (needs Debian's protobuf-compiler)
	@tools/proto.sh

needs: ## install what the tests need (Debian packages, only those missing)
	@tools/needs.sh fusermount3 rsync git tar setfattr ip nft promtool systemd-analyze

clean: ## remove bin/ and run/
	rm -rf $(BIN) run
