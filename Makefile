# EggsFS. `make` lists the targets. Those that test are in tools/test.mk and tools/suites.mk.

GO        ?= go
BIN       := bin
# The S3 gateway and the CSI driver are Go modules of their own, which ./... leaves out.
S3        := cmd/eggss3
CSI       := cmd/eggscsi
VERSION   := $(shell git describe --always --dirty 2>/dev/null || echo unknown)
LDFLAGS   := -X eggsfs/eggs.BuildVersion=$(VERSION)
PREFIX    ?= /usr/local
# The programs that users get, beside the S3 gateway.
RELEASED  := ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse ./cmd/eggsfs

.DEFAULT_GOAL := help
.PHONY: help build build-main build-s3 build-csi cluster release install uninstall deb deb-test image module proto clean

help: ## list the targets
	@echo "EggsFS: make TARGET"
	@echo
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## (.*)/  \1|\2/' | awk -F'|' '{ printf "%-14s %s\n", $$1, $$2 }'
	@echo
	@echo "make jepsen SUITE=list shows the suites of jepsen; so do sim, bench and long."
	@echo
	@echo "New here?  make cluster    a three-node cluster, mounted at run/mnt, until Ctrl-C"
	@echo "           make test       everything that must be green before a change lands"

build: build-main build-s3 build-csi ## build the binaries into bin/

build-main:
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/...

build-s3:
	$(GO) build -C $(S3) -ldflags '$(LDFLAGS)' -o $(abspath $(BIN))/ .

build-csi:
	$(GO) build -C $(CSI) -ldflags '$(LDFLAGS)' -o $(abspath $(BIN))/ .

cluster: ## start three nodes on loopback under run/, mount at run/mnt, stop on Ctrl-C
	$(GO) build -ldflags '$(LDFLAGS)' -o $(BIN)/ ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse
	@tools/needs.sh fusermount3
	@$(BIN)/eggs dev --nodes 3 --data run --mount run/mnt

include tools/test.mk tools/suites.mk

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
	$(GO) build -C $(CSI) -trimpath -tags netgo,osusergo -ldflags '-s -w -extldflags -static $(LDFLAGS)' -o $(abspath $(BIN))/image/ .
	@tools/image.sh $(BIN)/image

module: ## export a git repository to OUT with the module path MODULE (github.com/you/eggsfs), for publishing
	@tools/module.sh '$(MODULE)' '$(OUT)'

proto: ## generate code from the .proto files (needs Debian's protobuf-compiler)
	@tools/proto.sh

clean: ## remove bin/ and run/
	rm -rf $(BIN) run
