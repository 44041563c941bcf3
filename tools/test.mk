# make test, make check and what they need. docs/internals/testing.md explains them.

TOOLS     := $(abspath $(BIN))/tools
RESULTS   := $(abspath $(BIN))/test
# make deps puts promtool and helm there.
export PATH := $(TOOLS):$(PATH)

# Only a hang may reach the timeout, which is for all tests of a package.
TESTFLAGS ?= -count=1 -timeout=40m
TESTEXEC  := -exec $(CURDIR)/tools/test-env.sh
# The build tags of all tests that are not part of go test ./...
TAGS      := e2e,grow,guards,kubernetes,mutants,nfs,programs,s3,upgrade
MODULES   := . $(S3) $(CSI)
# Go skips the folder in ./... for its underscore.
PATCHED   := $(GO) run ./internal/testing/mutants/overlay $(BIN)/_patched
TIMES     := $(RESULTS)/times
SUBMAKE   := $(MAKE) --no-print-directory
# They start in this order. Those that wait much run beside main or lint, which use any processor time that is left.
CHECKS    := check-main check-s3 check-csi check-upgrade check-lint check-faults check-race check-kernel

.PHONY: test check $(CHECKS) deps needs explore race lint golden kernel-test updates

# All development targets use the same compiler flags, so that each finds what another has compiled. They need no C
# compiler, and programs compile and link faster without debug information. The packages have their own flags.
SAME_FLAGS := build build-main build-s3 build-csi cluster test check $(CHECKS) lint explore race golden kernel-test \
  upgrade kubernetes-test guards mutants fuzz $(SUITES)
DEV_FLAGS  := $(shell $(GO) env GOFLAGS) -trimpath -gcflags=all=-dwarf=false -ldflags=-s
export GOWORK = off
$(SAME_FLAGS): export GOWORK = auto
$(SAME_FLAGS): export CGO_ENABLED = 0
$(SAME_FLAGS): export GOFLAGS := $(DEV_FLAGS)
build-main build-s3 build-csi cluster: LDFLAGS += -s
# Compilers, linkers and linters spend much of their time collecting garbage.
build build-main build-s3 build-csi test check lint explore: export GOGC = 400

# These two record the CPU time of each compiler, linker and test binary, also where a test builds programs.
test check: export EGGS_TIMES = $(TIMES)
test check $(CHECKS) lint: export EGGS_PROCESSORS := $(shell nproc)
test check $(CHECKS) lint: export GOFLAGS := $(DEV_FLAGS) -toolexec=$(CURDIR)/tools/go-tool.sh
# $(call phase,NAME) records that of the command after it.
phase = $(CURDIR)/tools/timed.sh $(TIMES) 'phase $(1)'

# $(call gotest,NAME,ARGUMENTS) runs go test and records its results. -vet=off: make lint does that.
gotest = mkdir -p $(RESULTS) && $(TOOLS)/gotestsum --format pkgname --format-hide-empty-pkg --hide-summary skipped \
  --jsonfile $(RESULTS)/$(1).json -- -vet=off $(2)
# $(call gate,NAME,ARGUMENTS) also fails if a test is skipped.
gate = $(call gotest,$(1),$(TESTEXEC) $(TESTFLAGS) $(2)) && $(CURDIR)/tools/skipped.sh --fail $(RESULTS)/$(1).json

$(TOOLS)/gotestsum: PACKAGE = gotest.tools/gotestsum
$(TOOLS)/staticcheck: PACKAGE = ./staticcheck
$(TOOLS)/staticcheck: $(wildcard tools/staticcheck/*.go)
$(TOOLS)/gofumpt: PACKAGE = mvdan.cc/gofumpt
$(addprefix $(TOOLS)/,gotestsum staticcheck gofumpt): tools/go.mod
	@mkdir -p $(RESULTS) && $(GO) build -C tools -o $@ $(PACKAGE)

# A run of some packages has a record of its own, which must not become the TESTED of make check.
# Go reuses no result of a test that runs by -exec, so only UNCACHED=1 has those settings, and records the tests' times.
test: export GODEBUG = madvdontneed=0
test: RECORD = $(if $(PKG),packages,short)
test: $(TOOLS)/gotestsum ## run the quick tests, or those of PKG (./client); needs only Go, and no root (on two slow cores up to 5 minutes, and 12 the first time)
	@mkdir -p $(RESULTS) && : >$(TIMES)
	@$(call gotest,$(RECORD),$(if $(UNCACHED),$(TESTEXEC)) -short $(or $(PKG),./...))
	@echo; tools/skipped.sh $(RESULTS)/$(RECORD).json
	@echo "Also left out: most seeds of the random tests, the S3 gateway, the CSI driver, the Helm chart, the linters,"
	@echo "the fault harness and the upgrade test. To run everything, as root: make deps check"

# What root creates in a user's checkout is given to that user, whose next make test writes there.
GIVE_BACK := trap 'chown -f --reference=. run || :; chown -fhR --reference=. $(BIN) run/model run/whole run/years run/jepsen run/explore || :' EXIT; \
  trap 'exit 130' INT;

deps: ## install the programs that make check needs; starts no service (as root, on Debian)
	@$(GIVE_BACK) GO='$(GO)' tools/deps.sh $(TOOLS) $(PROGRAMS) $(C_COMPILER) qemu-system-x86_64 /usr/bin/python3 && \
	  $(SUBMAKE) $(DEBIAN_KERNEL)/vmlinuz

# What the tests run, beside promtool and helm.
PROGRAMS := fusermount3 rsync git tar curl python3 sqlite3 vim setfattr setfacl ip tc nft mkfs.xfs systemd-analyze \
  /usr/bin/aws /usr/bin/s3cmd /usr/bin/rclone /usr/bin/restic mdb_load python3-h5py python3-numpy gfortran \
  chromium chromedriver
# For the race detector. gencat comes with the headers of the C library.
C_COMPILER := gcc gencat
needs:
	@tools/needs.sh $(PROGRAMS)

# A chosen seed would replace all fixed ones.
check: export EGGS_SEED =
check: export EGGS_RUNS =
check: ## run everything that gates a change, and fail on a skipped test (50 minutes, as root, after make deps)
	@[ "$$(id -u)" = 0 ] || { echo "make check needs root, for mounts and network namespaces. make test does not." >&2; exit 1; }
	@tools/needs.sh $(PROGRAMS) $(C_COMPILER) promtool helm qemu-system-x86_64
	@mkdir -p $(RESULTS) && : >$(TIMES) && touch $(RESULTS)/check-began
	+@$(GIVE_BACK) $(call phase,build) $(SUBMAKE) build $(TOOLS)/gotestsum
	@# Two at a time, because many tests mostly wait.
	+@$(GIVE_BACK) EGGS_TEST_BIN=$(abspath $(BIN)) $(SUBMAKE) -k -j2 $(CHECKS:%=timed-%)
	@echo; echo "The slowest tests:"
	@find $(RESULTS) -maxdepth 1 -name '*.json' -newer $(RESULTS)/check-began -exec cat {} + | $(TOOLS)/gotestsum tool slowest --num 20 --jsonfile -
	@echo; echo "To see where the CPU time has gone: tools/times.sh $(TIMES)"

timed-check-%:
	+@$(call phase,$*) $(SUBMAKE) -o build check-$*

check-main check-s3 check-csi check-upgrade check-race: $(TOOLS)/gotestsum

# TESTED is the record of a make test of the same sources. What that has completed is neither linked nor run again.
check-main:
	@tests=$(if $(TESTED),$$(tools/remaining.sh '$(TESTED)'),./...) && $(call gate,main,-p 3 $$tests)

check-s3:
	@cd $(S3) && $(call gate,s3,./...)

check-csi:
	@cd $(CSI) && $(call gate,csi,./...)

check-upgrade: export EGGS_UPGRADE_FROM = last,0.0
check-upgrade:
	@$(call gate,upgrade,-tags upgrade -run UpgradeFromRelease ./jepsen/scenario/upgrade)

check-faults: jepsen-short
	+@$(SUBMAKE) -o build jepsen-networks-short
	+@$(SUBMAKE) -o build jepsen-disks-short
	+@$(SUBMAKE) -o build jepsen-unplugged SEED=1

check-lint: lint

# The tests in which requests overlap. Under the race detector, all tests of these packages would take 11 minutes.
# The timers of a synctest bubble share one race context, so the detector can crash on several processors: golang/go#78156.
RACE_SAMPLE := ^Test(Sharing$$|.*(Concurren|Parallel|Race|Recall|Shutdown|Poll))//^mixed$$
# This is the only check that compiles Pebble with cgo, as make install does. Its zstd library takes minutes to optimize.
check-race:
	@export CGO_ENABLED=1 CGO_CFLAGS=-O0; $(call gate,race,-race -cpu 1 -run '$(RACE_SAMPLE)' -skip ConcurrentStreams \
	  ./client ./internal/mount/vfs ./internal/testing/mounts)

DEBIAN_KERNEL := $(TOOLS)/kernel
$(DEBIAN_KERNEL)/vmlinuz: tools/kernel/fetch.sh
	@tools/kernel/fetch.sh $(DEBIAN_KERNEL)

# The tests whose subject differs most between kernels.
KERNEL_SAMPLE := ^Test(DirectIONeedsMappings|AppendsLeaveNoStalePages|RingKeepsPositions|UnlockAwaitsQueuedWriteback|FailedLookupKeepsMounts|BoundFile|ShutdownWritesBack|ReadFromCache|Mmap|KeylessRights)
check-kernel: build $(DEBIAN_KERNEL)/vmlinuz
	@$(GO) test -vet=off -c -o $(BIN)/kernel/ ./fuse ./jepsen/scenario/users
	@cp $(addprefix $(BIN)/,eggs eggsnode eggsfuse) $(BIN)/kernel/
	@tools/kernel/run.sh $(DEBIAN_KERNEL) $(BIN)/kernel $(RESULTS)/kernel '$(KERNEL_SAMPLE)'

kernel-test: $(if $(KERNEL),,$(DEBIAN_KERNEL)/vmlinuz) ## test mounts under qemu on Debian's kernel, or on KERNEL; PART=regexp chooses tests, RESUME=1 omits those that passed (about an hour)
	@tools/needs.sh qemu-system-x86_64 fusermount3 mkfs.xfs setfacl setfattr /usr/bin/python3
	@$(if $(KERNEL),tools/kernel/fetch.sh $(BIN)/kernel/given '$(KERNEL)')
	@$(GO) build -o $(BIN)/kernel/ ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse
	@$(GO) test -vet=off -tags nfs -c -o $(BIN)/kernel/ ./fuse $(addprefix ./jepsen/scenario/,basics users nfs)
	@tools/kernel/run.sh $(if $(KERNEL),$(BIN)/kernel/given,$(DEBIAN_KERNEL)) $(BIN)/kernel run/kernel '$(value PART)' \
	  -sharing-steps=100

lint: $(TOOLS)/staticcheck $(TOOLS)/gofumpt ## run gofumpt, vet and staticcheck on all code; part of make check
	@files=$$(git ls-files -co --exclude-standard '*.go' ':!*.pb.go') && out=$$($(TOOLS)/gofumpt -l $$files) || exit 1; \
	  [ -z "$$out" ] || \
	  { echo "not formatted by gofumpt:"; echo "$$out"; exit 1; }
	@for module in $(MODULES) tools; do \
	  (cd $$module && $(GO) vet -tags $(TAGS) ./... && $(TOOLS)/staticcheck -tags $(TAGS) ./...) || exit 1; done
	@# The planted bugs must compile. Nothing runs this build, so it has only their packages, without optimization.
	@overlay=$$($(PATCHED)) && packages=$$(grep -oP '[^"]+(?=/patched\.go":)' $$overlay) && \
	  $(GO) build -overlay=$$overlay -gcflags='-N -l -dwarf=false' $$packages

updates: ## list newer releases of the dependencies, and run govulncheck; run it before a release (needs the network)
	@GO='$(GO)' tools/updates.sh $(MODULES)

explore: build ## run the random tests with new seeds for TIME (1h); TEST=regexp chooses some, SEED=n repeats one until it fails (all of them as root)
	@$(GO) build -o $(BIN)/ ./internal/testing/explore
	@$(GIVE_BACK) EGGS_TEST_BIN=$(abspath $(BIN)) $(BIN)/explore $(TESTEXEC) -time '$(or $(TIME),1h)' -test '$(value TEST)' \
	  $(if $(SEED),-seed '$(SEED)') $(if $(JOBS),-jobs '$(JOBS)')

race: export CGO_ENABLED = 1
race: needs ## run the tests, or those of PKG, under the race detector (minutes)
	$(GO) test -race -p 2 $(TESTFLAGS) $(or $(PKG),./...)
	$(if $(PKG),,$(GO) test -C $(S3) -race $(TESTFLAGS) ./...)
	$(if $(PKG),,$(GO) test -C $(CSI) -race $(TESTFLAGS) ./...)

golden: ## rewrite the golden files of the script tests, docs/reference.md and the example configuration files; review the diff
	$(GO) test ./eggs ./wire ./raftshard ./cdc ./internal/testing/arch ./internal/metrics/alerts ./cmd/eggsnode -run 'Golden|Script|Help' -update
	$(GO) test ./internal/testing/mounts -run Budget -update
	$(GO) test -C $(S3) . -run Golden -update
