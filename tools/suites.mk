# Checks that take too long for make check. `make jepsen SUITE=sharing` runs the target jepsen-sharing.

# What the sharing workloads of the fault harness run.
NEEDS_SHARING := tools/needs.sh fusermount3 ip nft git && \
  tools/needs.sh python3-filelock

.PHONY: jepsen sim bench long upgrade kubernetes-test guards mutants fuzz $(SUITES)

jepsen: DEFAULT = mixed
jepsen: ## inject faults into real nodes and mounts, and check what clients saw (10 minutes, as root)
sim: DEFAULT = metadata
sim: ## run a simulation or a model test with many seeds (10 minutes)
bench: DEFAULT = standard
bench: ## compare the speed and CPU time of this build with the last release (over an hour, as root)
long: DEFAULT = list
long: ## run long tests with real programs, large trees or large clusters; needs SUITE

jepsen sim bench long: CHOSEN = $(or $(SUITE),$(DEFAULT))
jepsen sim bench long:
	@if [ -n "$(filter $@-$(CHOSEN),$(SUITES))" ]; then $(MAKE) --no-print-directory $@-$(CHOSEN); else \
	  [ "$(CHOSEN)" = list ] || echo "make $@: there is no suite $(CHOSEN)" >&2; \
	  sed -nE 's/^$@-([a-z0-9-]+):.*[#]- (.*)/  SUITE=\1|\2/p' tools/suites.mk | awk -F'|' '{ printf "%-26s %s\n", $$1, $$2 }'; \
	  [ "$(SUITE)" = list ]; fi

upgrade: needs build-main build-s3 ## upgrade a cluster of the last release while clients work, and migrate one of each earlier release; FROM=last,0.2 chooses releases, PART=features or PART=migrate a part (30 minutes, as root)
	EGGS_TEST_BIN=$(abspath $(BIN)) EGGS_UPGRADE_FROM=$(FROM) $(GO) test -tags upgrade ./jepsen/scenario/upgrade -run 'UpgradeFromRelease/^$(PART)' -count=1 -v -timeout 7200s

KUBE_TOOLS ?= $(BIN)/kubernetes
KUBE_FLAGS  = -tools $(abspath $(KUBE_TOOLS)) -programs $(abspath $(BIN))/static
kubernetes-test: ## install the Helm chart in a real Kubernetes, in a sandbox; PART=use/snapshots runs one part, KEEP=1 keeps the sandbox (25 minutes, as root)
	@tools/needs.sh curl
	@GO='$(GO)' tools/kubernetes-tools.sh $(KUBE_TOOLS) $(KUBE_PREFIX)
	@$(MAKE) --no-print-directory build BIN=$(BIN)/static
	$(if $(PART),,PATH="$(abspath $(KUBE_TOOLS))/kubernetes/bin:$$PATH" \
	  $(GO) test -C $(CSI) -tags kubernetes -vet=off -count=1 ./charttest -args $(KUBE_FLAGS))
	@$(GO) test -C $(CSI) -tags kubernetes -vet=off -c -o $(abspath $(BIN))/kubetest ./kubetest
	@$(BIN)/kubetest -test.v -test.parallel 6 -test.timeout 2h -test.run '/$(PART)' $(if $(KEEP),-keep) $(KUBE_FLAGS) \
	  -repository $(CURDIR) -out $(CURDIR)/run/kubernetes

guards: ## remove each guard against a race in turn, and check that its test fails (3 minutes)
	$(GO) test -tags guards ./internal/testing/arch -run Guards -count=1 -v -timeout 3600s

mutants: ## plant known bugs in the binaries, one by one, and check that the fault harness finds each (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@mkdir -p $(BIN)/mutants && $(GO) build -overlay=$$($(PATCHED)) -o $(BIN)/mutants/ ./cmd/...
	@$(BIN)/mutants/eggsjepsen mutants $(JEPSEN)

fuzz: ## fuzz the network decoders, a minute each
	@for t in $$(grep -rhoE 'func (Fuzz[A-Za-z]+)' wire --include=*_test.go | cut -d' ' -f2); do \
	  $(GO) test ./wire -run xxx -fuzz "^$$t$$" -fuzztime 60s || exit 1; done

jepsen-mixed: build #- five nodes, all workloads, mixed faults; report in run/jepsen (about 10 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 7m $(JEPSEN)

jepsen-short: build #- three nodes, half a minute of faults (a minute and a half in all, as root); part of make check
	@tools/needs.sh fusermount3 ip nft
	@# The same faults each time: a gate does not depend on chance.
	@$(BIN)/eggsjepsen run --nodes 3 --time 30s --seed 280372 --nemesis kill-one,partition-leader,power-all,pause-one $(JEPSEN)

jepsen-unplugged: $(if $(EGGS_TEST_BIN),,build-main) #- more disks than the parity vanish under running nodes, and return; SEEDS (10) from FROM (1) (10 minutes, as root)
	@tools/needs.sh fusermount3 /usr/bin/python3
	@$(or $(EGGS_TEST_BIN),$(BIN))/eggsjepsen run --nodes 3 --time 30s --loopback --pace 300ms --nemesis unplug-disks \
	  --workload files,datasets,sqlite,tail,slots,overwrite --one-write-behind --brief \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),10)) --out run/unplugged $(JEPSEN)

jepsen-operator: build #- three nodes, 20 seeds of operator mistakes; reports in run/operator (half an hour, as root)
	@tools/needs.sh fusermount3 ip nft
	@# 17s is the shortest time in which these seeds have each mistake four times. At this pace repair keeps up on 2 cores.
	@$(BIN)/eggsjepsen run --nodes 3 --time 17s --pace 200ms --nemesis operator --seed 1 --runs 20 --out run/operator $(JEPSEN)

jepsen-sharing: build #- programs share files between three mounts under faults; SEEDS (30), JOBS (4) at once (20 minutes, as root)
	@$(NEEDS_SHARING)
	@$(BIN)/eggsjepsen run --nodes 3 --time 90s --pace 500ms --workload sharing --nemesis sharing --one-write-behind --brief \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),4) --out run/sharing $(JEPSEN)

jepsen-shared: $(if $(EGGS_TEST_BIN),,build-main) #- three mounts write one file without locks, under kills, pauses, evictions and failovers; SEEDS (20) from FROM (1), JOBS (4) at once (7 minutes, as root)
	@tools/needs.sh fusermount3 ip nft /usr/bin/python3
	@$(or $(EGGS_TEST_BIN),$(BIN))/eggsjepsen run --nodes 3 --time 59s --tempo 4 --pace 50ms --workload slots,overwrite \
	  --nemesis kill-mount,pause-mount,pause-mount-long,kill-leader,kill-all --one-write-behind --brief \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),4) --out run/shared $(JEPSEN)

jepsen-datasets: build #- files of 16 KiB to 4 MiB under power loss, rot and full disks; SEEDS (30), JOBS (4) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 3 --time 30s --pace 600ms --workload datasets --nemesis datasets --one-write-behind \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),4) --out run/datasets $(JEPSEN)

jepsen-copies: build #- files that share spans, with snapshot=0, lost disks and kills; SEEDS (30), JOBS (3) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 30s --pace 150ms --workload copies --one-write-behind \
	  --nemesis replace,rot-blocks,kill-one,kill-mount,leaders,power-all \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),30)) --jobs $(or $(JOBS),3) --out run/copies $(JEPSEN)

jepsen-links: build #- hard links on three mounts, with snapshot=0, kills, pauses and partitions; SEEDS (20) from FROM (1), JOBS (2) at once (10 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 3 --time 22s --tempo 2 --pace 20ms --workload hardlinks --one-write-behind \
	  --nemesis kill-mount,kill-mount,pause-mount,cut-mount,kill-leader,kill-all,pause-one,partition-leader \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),2) --out run/links $(JEPSEN)

jepsen-snapshots: build #- named snapshots of running SQLite and git, under kills, pauses, partitions and power loss; SEEDS (20) from FROM (1), JOBS (3) at once (8 minutes, as root)
	@tools/needs.sh fusermount3 ip nft git /usr/bin/python3
	@$(BIN)/eggsjepsen run --nodes 3 --time 20s --tempo 2 --pace 150ms --workload snapshots --mounts 2 --one-write-behind \
	  --nemesis kill-mount,pause-mount,cut-mount,kill-leader,kill-one,pause-one,partition-leader,power-one,power-all \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),3) --out run/snapshots $(JEPSEN)

jepsen-mirror: $(if $(EGGS_TEST_BIN),,build-main) #- a mirror between two sites under partitions, kills and pauses, with promotion and failback; SEEDS (20) from FROM (1), JOBS (3) at once (5 minutes, as root)
	@tools/needs.sh ip nft
	@$(or $(EGGS_TEST_BIN),$(BIN))/eggsjepsen mirror \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),3) --out run/mirror $(JEPSEN)

jepsen-growth: build #- five nodes that grow, shrink, lose a node and repair blocks; SEEDS (20), JOBS (2) at once (15 minutes, as root)
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 40s --pace 400ms --workload files,ledger,blocks,undelete,replicas \
	  --nemesis grow,replace,rot-blocks,unreadable-blocks,kill-one \
	  --seed $(or $(SEED),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),2) --out run/growth $(JEPSEN)

# A schedule of 14 s has one of these faults, and one of 22 s has both. Each lasts until all streams have made progress.
STREAMS = $(or $(EGGS_TEST_BIN),$(BIN))/eggsjepsen run --nodes 3 --time 14s --pace 1s --workload streams --mounts 2 --one-write-behind --brief

jepsen-networks: $(if $(EGGS_TEST_BIN),,build-main) #- streams over full and slow links; SEEDS (20) from FROM (1), JOBS (3) at once (6 minutes, as root)
	@tools/needs.sh fusermount3 ip tc
	@$(STREAMS) --nemesis full-link,slow-link \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),3) --out run/networks $(JEPSEN)

jepsen-networks-short: $(if $(EGGS_TEST_BIN),,build-main) #- streams over full links, one seed (half a minute, as root); part of make check
	@tools/needs.sh fusermount3 ip tc
	@$(STREAMS) --nemesis full-link --seed 1 --out run/networks-short $(JEPSEN)

# A schedule of 7 s has one of these faults, and that of 25 s with seed 1 has all. Each lasts until its checks are done.
DISKS = $(or $(EGGS_TEST_BIN),$(BIN))/eggsjepsen run --nodes 3 --pace 1s --workload blocks,ledger --mounts 0 --brief \
  --nemesis slow-disk,hanging-disk,stalled-data-directory

jepsen-disks: $(if $(EGGS_TEST_BIN),,build-main) #- slow and hanging emulated hard disks, and stalled data directories; SEEDS (20) from FROM (1), JOBS (2) at once (6 minutes, as root)
	@tools/needs.sh ip mkfs.xfs
	@$(DISKS) --time 7s \
	  --seed $(or $(SEED),$(FROM),1) --runs $(if $(SEED),1,$(or $(SEEDS),20)) --jobs $(or $(JOBS),2) --out run/disks $(JEPSEN)

jepsen-disks-short: $(if $(EGGS_TEST_BIN),,build-main) #- each fault of the suite disks once, without its limits of 3 s (70 seconds, as root); part of make check
	@tools/needs.sh ip mkfs.xfs
	@$(DISKS) --time 25s --seed 1 --untimed --out run/disks-short $(JEPSEN)

jepsen-alerts: build #- inject the fault behind each alert, and check which alerts fire (4 minutes, as root)
	@tools/needs.sh fusermount3 ip promtool
	@$(BIN)/eggsjepsen alerts $(JEPSEN)

jepsen-soak: build #- inject all kinds of seeded faults for SOAK (8h), until the first failure
	@tools/needs.sh fusermount3 ip nft
	@$(BIN)/eggsjepsen run --nodes 5 --time 2m --nemesis all --soak $(or $(SOAK),8h) --out run/soak $(JEPSEN)

# $(call seeds,N) is go test for RUNS (or SEEDS, or N) seeds from FROM on, or for SEED alone.
seeds = EGGS_SEED=$(or $(SEED),$(FROM),1) EGGS_RUNS=$(if $(SEED),1,$(or $(RUNS),$(SEEDS),$(1))) $(GO) test -count=1 -timeout 0

sim-metadata: #- simulate the metadata layer for RUNS (2000) seeds; SEED=n replays one (10 minutes)
	@$(call seeds,2000) ./internal/testing/sim -run TestSeeds -args $(SIM)

sim-snapshots: #- simulate the metadata layer with named snapshots for RUNS (1000) seeds; SEED=n replays one (8 minutes)
	@$(call seeds,1000) ./internal/testing/sim -run TestSnapshots -args $(SIM)

sim-mutants: #- plant known bugs in the metadata, one by one, and check that the simulation finds each (3 minutes)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./internal/testing/sim -run TestMutants -count=1 -timeout 7200s -v -args $(SIM)

sim-models: needs #- run the model tests of the client, leases, restore, spool files and FUSE with more seeds than make check (minutes)
	$(call seeds,1) ./client -run TestModel -rapid.checks=200
	$(call seeds,500) ./internal/model/lease -run TestModel
	$(call seeds,1) ./internal/maintenance/treesync -run TestModel
	$(call seeds,100) ./internal/mount/spool -run Model
	$(call seeds,100) ./fuse -run TestRandom -skip TestRandomChanges
	$(call seeds,10) ./fuse -run TestRandomChanges

sim-mirror: #- kill a mirror after each request of a round, and run its procedures and hazards; SEED=n tries other changes (about a minute)
	$(call seeds,1) ./internal/maintenance/mirror/...

sim-mounts: #- check several mounts for RUNS seeds of single calls (300), of concurrent ones (50), and on whole nodes (5); SEED=n repeats one (half an hour)
	$(call seeds,300) ./internal/testing/mounts -run 'TestModel|TestExport'
	$(call seeds,50) ./internal/testing/mounts -run 'TestSharing$$'
	$(call seeds,5) ./internal/testing/mounts -run TestSharingOnNodes

sim-month: #- keep three homes with budgets for old versions busy for a month, for RUNS (10) seeds; SEED=n repeats one (5 minutes)
	$(call seeds,10) ./internal/testing/mounts -run '^TestMonth$$' -v

sim-shared: #- compare three real mounts and two users with a local directory, for RUNS (1000) seeds (7 minutes, as root)
	@$(call seeds,1000) ./fuse -run TestRandomMounts -v

sim-shared-mutants: #- plant known bugs in recall, replay and fencing, and check that the suite shared finds each (a minute, as root)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./fuse -run TestMutants -count=1 -timeout 1h -v

sim-accidents: #- a user undoes accidents in a home where vim, git, make and SQLite are busy, for RUNS (200) seeds; SEED=n repeats one (6 minutes, as root)
	@tools/needs.sh fusermount3 setpriv vim sqlite3 git rsync gcc
	@$(call seeds,200) ./jepsen/scenario/users -run '^TestAccidents$$'

sim-mounts-mutants: #- plant known bugs in close, rename, write conflicts, locks and eviction, and check that the suite mounts finds each (2 minutes)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./internal/testing/mounts -run TestMutants -count=1 -timeout 7200s -v

sim-whole: #- simulate RUNS (20) in-process clusters with a fake clock and seeded faults; SEED=n replays one
	$(call seeds,20) ./internal/testing/whole -run '^TestWhole$$' -v

sim-features: #- check random operations of all features against a model, for RUNS (200) seeds; SEED=n repeats one (25 minutes)
	EGGS_MODEL_OPS=$(OPS) $(call seeds,200) ./internal/testing/whole -run '^TestModel$$' -v

sim-years: #- leave clusters alone for five years of outages and failing disks, for RUNS (100) seeds; SEED=n repeats one (25 minutes)
	$(call seeds,100) ./internal/testing/whole -run '^TestYears$$' -v

sim-years-mutants: #- plant known bugs in the handling of absent disks, corruption, clocks and budgets, and check that the suites years and features find each (3 minutes)
	@$(GO) test -tags mutants -overlay=$$($(PATCHED)) ./internal/testing/whole -run TestMutants -count=1 -timeout 1h -v

sim-safety: #- check for RUNS (20) seeds that a healthy status means that all files are safe (a minute)
	@for s in $$(seq $(or $(RUNS),20)); do EGGS_SEED=$$s $(GO) test ./internal/testing/whole -count=1 -run HealthyMeansSafe || exit 1; done

bench-standard: build #- compare this build with the last release, or BENCH_BASELINE=0.10 or a folder of programs; prints a table and the regressions, writes bin/bench.json (over an hour, as root; BENCH_SHORT=1: one small trial)
	@tools/needs.sh fusermount3 ip git tar
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench

bench-large: build #- 100,000 and 1,000,000 files against 10,000: create and stat rates, memory of the servers (15 minutes)
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --million

bench-peers: build #- compare a mount with go-fuse loopback, SeaweedFS, JuiceFS and CephFS (hours, as root; needs weed, juicefs, redis-server, minio, Ceph)
	@tools/needs.sh fusermount3 ip git tar
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --peers

bench-s3: build #- compare eggss3 with MinIO, versitygw over a folder and SeaweedFS's gateway (15 minutes; needs minio, versitygw, weed)
	@$(GO) build -C $(S3) -o $(abspath $(BIN))/ ./s3load
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --parts s3 --baseline none

bench-interfaces: build #- copy files of 8 MiB to 4 GiB through the mount, the command, the Go package and S3, also with a node down (5 minutes a trial, as root; needs aws, minio, and 9 GiB in /dev/shm)
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --parts interfaces --baseline none

bench-features: build-main build-s3 #- count the requests, round trips and CPU time of each feature on 500 and 5,000 files; BENCH_ROWS=undelete,go_* chooses rows (as root; needs rclone, rsync)
	@tools/needs.sh fusermount3 ip rsync /usr/bin/rclone
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --parts features --baseline none --trials $(or $(BENCH_TRIALS),1)

bench-networks: build-main build-s3 #- compare plain TCP, EggsFS, SeaweedFS and CephFS on shaped links, and overload the nodes' links; BENCH_PARTS=streams,column,small,overload (8 minutes, as root; needs weed, Ceph)
	@tools/needs.sh fusermount3 ip tc
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --networks

bench-disks: $(if $(EGGS_TEST_BIN),,build-main) #- measure the disk time of writes, reads, scrub and repair on emulated hard disks; BENCH_SYSTEMS=hdd,noclass, or flashlog,seaweedfs,cephfs (4 minutes each, as root)
	@tools/needs.sh fusermount3 mkfs.xfs
	@$(GO) build -o $(BIN)/bench ./jepsen/bench && $(BIN)/bench --disks --bin $(or $(EGGS_TEST_BIN),$(BIN)) --json $(BIN)/bench.json

bench-grow: #- check that disks fill evenly (FILL_MIB=20480), and measure repair MB/s (under half an hour)
	$(GO) test -tags grow ./jepsen/scenario/growth -run 'TestMeasure(Fill|Repair)' -count=1 -v -timeout 7200s

bench-raft: #- measure the processor time and memory of three nodes' Raft groups, idle and under load, and the share of appends that leave before the leader's write (a minute)
	$(GO) test ./internal/raft/raftgroup -run '^$$' -bench 'IdleCost|LoadCost' -benchtime 15x
	$(GO) test ./internal/raft/raftgroup -run '^$$' -bench AppendOrder -benchtime 5000x

bench-leases: #- check that none of HOLDERS (1000) clients with a lease on one directory misses a change (2 minutes)
	$(GO) test -tags grow ./jepsen/scenario/growth -run TestMeasureHolders -count=1 -v -timeout 600s

bench-snapshot-trees: #- check the results and the peak memory of snapshot diff and restore of FILES (1000000) small files (about 8 minutes, as root)
	@tools/needs.sh /usr/bin/time
	$(GO) test -tags grow ./jepsen/scenario/growth -run TestMeasureSnapshotTrees -count=1 -v -timeout 3600s

bench-budget: #- check the result and the peak memory of a budget's pass over 100,000 and 1,000,000 old versions (3 minutes, as root)
	$(GO) test -tags grow ./jepsen/scenario/growth -run TestMeasureBudget -count=1 -v -timeout 3600s

bench-mirror: #- check the result and the peak memory of a mirror's first round, for LARGE (8) files of LARGE_MIB (128) and SMALL (2000) of 110 KB (2 minutes, as root)
	@tools/needs.sh fusermount3 /usr/bin/time
	$(GO) test -tags grow ./jepsen/scenario/growth -run TestMeasureMirror -count=1 -v -timeout 3600s

bench-small-blocks: #- put BLOCKS (1000000) blocks of 4 KiB on one disk: files, memory, start time, space after erasing (8 GiB in TMPDIR)
	SEGMENT_BLOCKS=$(or $(BLOCKS),1000000) $(GO) test ./internal/blockstore/segment -run TestScale -count=1 -v -timeout 3600s

long-s3: needs #- run the long tests of the S3 gateway, including versitygw's suite (minutes)
	$(GO) test -C $(S3) -tags s3 ./blackbox -count=1 -timeout=3600s -v

long-s3-confined: #- run the tests of the S3 gateway, and the suite s3, with a key that is confined to a volume (minutes)
	EGGS_TEST_VOLUME=1 $(GO) test -C $(S3) ./gateway -count=1 -timeout=3600s
	@EGGS_TEST_VOLUME=1 $(MAKE) --no-print-directory long-s3

long-mount-confined: needs #- run the tests of the mount with a key that is confined to a volume (a minute, as root)
	EGGS_TEST_VOLUME=1 $(GO) test ./fuse -count=1 -timeout=1800s

long-e2e: needs #- copy whole trees in, kill nodes, compare byte by byte, remove, look for leftovers (minutes)
	$(GO) test -tags e2e ./jepsen/scenario/basics -run 'FullTrees' -count=1 -timeout=3600s -v

long-programs: needs #- git, SQLite, editors, numpy and others change files on a mount, in place (2 minutes, as root)
	@tools/needs.sh git sqlite3 vim emacs nano expect gcc rsync scp gfortran /usr/lib/openssh/sftp-server
	@tools/needs.sh python3-h5py python3-numpy
	$(GO) test -tags programs ./fuse -run TestPrograms -count=1 -timeout=1800s -v

long-samba: needs #- SMB clients use a mount through smbd, with the share of docs/guide/samba.md (a minute, as root)
	@tools/needs.sh smbd smbclient setfacl
	@tools/needs.sh python3-impacket
	$(GO) test -tags programs ./fuse -run TestSamba -count=1 -timeout=1800s -v

long-object-store: build #- copy a tree to an S3 gateway with eggs-rclone and restic, interrupt it, and restore it (4 minutes, as root)
	@tools/needs.sh fusermount3 rclone restic rsync git jq setfacl setfattr
	packaging/tests/object-store.sh $(BIN)

long-programs-sharing: build #- SQLite, filelock, git, tail and others share files between two and three mounts (3 minutes, as root)
	@$(NEEDS_SHARING)
	@for mounts in 2 3; do for behind in false true; do \
	  $(BIN)/eggsjepsen run --nodes 3 --time 8s --pace 100ms --workload sharing --nemesis none --brief --seed 1 \
	    --mounts $$mounts --write-behind=$$behind --out run/programs $(JEPSEN) || exit 1; done; done

long-grow: build long-scale #- the suite scale, and long tests of growing, shrinking, repair and a million files (about an hour, as root)
	$(GO) test -tags grow -p 1 $(addprefix ./jepsen/scenario/,growth recovery) -run 'Grow|Repair' -count=1 -v -timeout 3600s
	$(GO) test -tags grow ./internal/maintenance/fsck -run Million -count=1 -v -timeout 3600s

long-many-files: needs #- commands among 100 million generated files, and 20 million on three replicas (under an hour, 20 GB in TMPDIR, as root)
	$(GO) test -tags grow ./jepsen/scenario/growth -run ManyFiles -count=1 -v -timeout 7200s

long-scale: #- count the work of large clusters and shards, with made-up disks, nodes and clients (half an hour, 15 GB in TMPDIR)
	$(GO) test -tags grow -p 1 -run '^TestScale.' -count=1 -v -timeout 3600s ./gossip \
	  $(addprefix ./internal/,maintenance/backup maintenance/fsck maintenance/repair node model/placement raft/raftgroup \
	    blockstore/scrub testing/whole)
