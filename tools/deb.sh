#!/bin/bash
# deb.sh BIN: makes dist/eggsfs_VERSION_ARCH.deb of the programs in folder BIN.
set -euo pipefail
cd "$(dirname "$0")/.."

# The newest numbered entry of the changelog says which release this is, or comes after, unless a tag does.
release=$(sed -n 's/^## \([0-9]\)/\1/p' CHANGELOG.md | head -1)
DEB_VERSION=$(git describe --tags --match 'v[0-9]*' 2>/dev/null | sed 's/^v//; s/-\([0-9]*\)-g/+\1.g/') ||
  DEB_VERSION=$release+$(TZ=UTC git log -1 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
ARCH=$(go env GOARCH)
MAINTAINER=${MAINTAINER:-EggsFS <root@localhost>}
# The newest symbol of the C library that a program uses. Programs built without cgo use none.
GLIBC=$(grep -aoh 'GLIBC_[0-9.]*' "$1"/* | sort -uV | tail -1) || GLIBC=GLIBC_2
GLIBC=${GLIBC#GLIBC_}
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT
export DEB_VERSION SOURCE_DATE_EPOCH ARCH MAINTAINER GLIBC STAGE

DESTDIR=$STAGE PREFIX=/usr ZSHDIR=/usr/share/zsh/vendor-completions tools/install.sh "$1"
# Other systems start updatedb by another name.
install -D -m 644 packaging/plocate.conf "$STAGE/usr/lib/systemd/system/plocate-updatedb.service.d/eggsfs.conf"
doc=$STAGE/usr/share/doc/eggsfs
mkdir -p "$doc"
gzip -9nc CHANGELOG.md >"$doc/changelog.gz"
tools/licences.sh cmd/eggss3 >"$doc/copyright"
find "$STAGE" -exec touch -hd "@$SOURCE_DATE_EPOCH" {} +
mkdir -p dist
go run -modfile=tools/go.mod github.com/goreleaser/nfpm/v2/cmd/nfpm package --config packaging/nfpm.yaml \
  --packager deb --target "dist/eggsfs_${DEB_VERSION}_$ARCH.deb"
