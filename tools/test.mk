# make test and its phases. docs/internals/testing.md explains them.

# Only a hang may reach the timeout, which is for all tests of a package.
TESTFLAGS ?= -count=1 -timeout=30m
# 1: the most expensive tests run a sample of their seeds, rounds and crash points (seed.Sample).
SAMPLE    := 1
# These tests run the project's programs. They have a chain of their own, which ends with the fault harness.
RUN_PROGRAMS := ./jepsen ./internal/testing/arch ./cmd/eggsnode
# These tests wait much of the time. They start first, while others can use the processors.
WAITING   := ./internal/metrics/alerts ./fuse ./client ./internal/raft/raftgroup ./internal/node ./internal/testing/whole
OTHERS     = $(filter-out $(RUN_PROGRAMS),$(patsubst $(CURDIR)%,.%,$(shell $(GO) list -f '{{.Dir}}' ./...)))
TAGS      := e2e,grow,guards,measure,mutants,programs,upgrade
# Go skips the folder in ./... for its underscore.
PATCHED   := $(GO) run ./internal/testing/mutants/overlay $(BIN)/_patched
RESULTS   := $(abspath $(BIN))/test
TOOLS     := $(abspath $(BIN))/tools
GOTESTSUM := $(TOOLS)/gotestsum
# The programs in $(TOOLS), as packages of the module in tools/.
TOOL_PKGS := ./... gotest.tools/gotestsum honnef.co/go/tools/cmd/staticcheck mvdan.cc/gofumpt
PHASE     := $(CURDIR)/tools/phase.sh $(RESULTS)/phases
SUBMAKE   := $(MAKE) --no-print-directory

.PHONY: test test-full explore race lint vet staticcheck golden needs
.PHONY: prepare download compile-std compile-programs compile-main compile-s3 compile-csi compile-tools
.PHONY: phases phase-programs phase-packages phase-s3 phase-csi phase-vet phase-staticcheck

# All phases use the same flags, so that each package is compiled once. No package needs C, and the one that would use
# it takes half a minute to compile. Programs compile and link faster without debug information, and
# with one thread a package while others compile too. The large libraries that tests hardly run are not optimized.
GCFLAGS     := -dwarf=false -c=1
UNOPTIMIZED := $(addprefix github.com/,aws nats-io segmentio hashicorp/vault-client-go andybalholm getsentry go-ldap gogo \
  miekg minio/minio-go prometheus/procfs rabbitmq tinylib onsi kubernetes-csi container-storage-interface) \
  google.golang.org/grpc gopkg.in/yaml.v2 k8s.io
# These packages of the project spend more time being compiled than running in tests, so nothing is inlined in them.
NOT_INLINED := eggsfs/cmd eggsfs/fuse eggsfs/jepsen eggsfs/internal/maintenance eggsfs/internal/mount \
  eggsfs/internal/node eggsfs/internal/testing
test lint: export CGO_ENABLED = 0
test lint: export GOFLAGS := $(shell $(GO) env GOFLAGS) -ldflags=-s '-gcflags=all=$(GCFLAGS)' \
  $(foreach p,$(UNOPTIMIZED),'-gcflags=$(p)/...=$(GCFLAGS) -N -l') \
  $(foreach p,$(NOT_INLINED),'-gcflags=$(p)/...=$(GCFLAGS) -l')
test: LDFLAGS += -s
# Compilers, linkers and linters spend much of their time collecting garbage.
build test lint: export GOGC = 400

# $(call gotest,NAME,ARGUMENTS) runs go test and records its results. -vet=off: lint does that.
gotest = $(PHASE) $(1) $(GOTESTSUM) --format pkgname --format-hide-empty-pkg \
  --jsonfile $(RESULTS)/$(1).json -- -vet=off -exec $(CURDIR)/tools/test-env.sh $(TESTFLAGS) $(2) && \
  $(CURDIR)/tools/noskip.sh $(RESULTS)/$(1).json

test: ## run the linters and every test that gates a change; a skipped test fails when root (5 minutes)
	@echo "Random tests use EGGS_SEED=$(or $(EGGS_SEED),1)"
	@rm -rf $(RESULTS) && mkdir -p $(RESULTS)
	@# go build runs git, which therefore cannot be installed while it runs.
	@tools/needs.sh git
	+@$(PHASE) prepare $(SUBMAKE) -j5 prepare LDFLAGS='$(LDFLAGS)'
	+@EGGS_TEST_BIN=$(abspath $(BIN)) EGGS_TEST_SAMPLE=$(SAMPLE) $(PHASE) all-tests $(SUBMAKE) -j5 phases
	@echo; echo "The slowest tests:"
	@cat $(RESULTS)/*.json | $(GOTESTSUM) tool slowest --num 20 --jsonfile -
	@echo; cat $(RESULTS)/phases

# Debian's packages are installed and the modules are downloaded while the processors compile. Go commands that run at
# the same time share no work, so everything is compiled before the phases start, and the targets that run together here
# have few packages in common.
prepare: needs download compile-main compile-s3 compile-csi

# Unlike go mod download, this fetches only the modules that are compiled.
download:
	@$(GO) list -deps -test ./... >/dev/null
	@$(GO) list -C $(S3) -deps -test ./... >/dev/null
	@$(GO) list -C $(CSI) -deps -test ./... >/dev/null
	@$(GO) list -C tools -deps $(TOOL_PKGS) >/dev/null

# This needs no module, so it can start at once.
compile-std:
	@$(PHASE) std $(GO) build net/http testing

compile-programs: compile-std
	+@$(PHASE) build $(SUBMAKE) build-main

compile-main: compile-programs
	@$(PHASE) compile $(GO) list -export -test ./... >/dev/null

compile-s3: compile-programs
	+@$(PHASE) build-s3 $(SUBMAKE) build-s3
	@$(PHASE) compile-s3 $(GO) list -C $(S3) -export -test ./... >/dev/null
	+@$(PHASE) build-tools $(SUBMAKE) compile-tools

compile-csi: compile-main
	+@$(PHASE) build-csi $(SUBMAKE) build-csi
	@$(PHASE) compile-csi $(GO) list -C $(CSI) -export -test ./... >/dev/null

compile-tools:
	@$(GO) build -C tools -o $(TOOLS)/ $(TOOL_PKGS)

phases: phase-programs phase-packages phase-s3 phase-vet phase-staticcheck phase-csi

phase-programs:
	@$(call gotest,programs,$(RUN_PROGRAMS))
	+@$(PHASE) faults $(SUBMAKE) -o build jepsen-short

phase-packages:
	@$(call gotest,packages,-p 3 $(WAITING) $(OTHERS))

phase-s3:
	@cd $(S3) && $(call gotest,s3-clients,./blackbox)
	@cd $(S3) && $(call gotest,s3,-p 1 $$($(GO) list ./... | grep -v /blackbox))

phase-csi:
	@cd $(CSI) && $(call gotest,csi,-p 1 ./...)

phase-vet phase-staticcheck: phase-%:
	+@$(PHASE) $* $(SUBMAKE) -o compile-tools $*

test-full: ## run make test with all seeds, rounds and crash points, instead of a sample
	+@$(SUBMAKE) test SAMPLE=0

explore: ## run test-full ROUNDS (10) times, each with a new seed and in a new order, until one fails (an hour)
	@for round in $$(seq $(or $(ROUNDS),10)); do \
	  seed=$$(( $$(od -An -N3 -tu4 /dev/urandom) + 2 )); flags="$(TESTFLAGS) -shuffle=$$seed"; \
	  $(SUBMAKE) test-full EGGS_SEED=$$seed TESTFLAGS="$$flags" || \
	    { echo "To repeat: make test-full EGGS_SEED=$$seed TESTFLAGS='$$flags'"; exit 1; }; \
	done

race: needs ## run the tests, or those of PKG, under the race detector (minutes)
	$(GO) test -race -p 2 $(TESTFLAGS) $(or $(PKG),./...)
	$(if $(PKG),,$(GO) test -C $(S3) -race $(TESTFLAGS) ./...)
	$(if $(PKG),,$(GO) test -C $(CSI) -race $(TESTFLAGS) ./...)

lint: vet staticcheck ## run vet, staticcheck and gofumpt; part of make test

VET = EGGS_VET=$$($(GO) tool -n vet) $(GO) vet
vet: compile-tools
	@$(VET) -vettool=$(CURDIR)/tools/vet.sh -tags $(TAGS) ./...
	@# The planted bugs must compile.
	@$(TOOLS)/typecheck $$($(PATCHED))
	@$(VET) -C $(S3) -vettool=$(CURDIR)/tools/vet.sh -tags s3 ./...
	@$(VET) -C $(CSI) -vettool=$(CURDIR)/tools/vet.sh -tags kubernetes ./...
	@$(VET) -C tools -vettool=$(CURDIR)/tools/vet.sh ./...
	@out=$$($(TOOLS)/gofumpt -l $$(git ls-files '*.go' | grep -v '\.pb\.go$$')); \
	  if [ -n "$$out" ]; then echo "not gofumpt-ed:"; echo "$$out"; exit 1; fi

STATICCHECK = GOPACKAGESDRIVER=$(TOOLS)/lintgraph $(TOOLS)/staticcheck
staticcheck: compile-tools
	@$(STATICCHECK) ./...
	@cd $(S3) && $(STATICCHECK) ./...
	@cd $(CSI) && $(STATICCHECK) ./...
	@cd tools && $(STATICCHECK) ./...

golden: ## rewrite the golden files of the script tests, docs/reference.md and the example configuration files; review the diff
	$(GO) test ./eggs ./wire ./raftshard ./cdc ./internal/testing/arch ./internal/metrics/alerts ./cmd/eggsnode -run 'Golden|Script|Help' -update
	$(GO) test -C $(S3) . -run Golden -update

needs:
	@tools/needs.sh fusermount3 rsync git tar setfattr setfacl ip nft promtool systemd-analyze \
	  /usr/bin/aws /usr/bin/s3cmd /usr/bin/rclone /usr/bin/restic
