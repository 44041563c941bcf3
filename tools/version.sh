#!/bin/sh
# version.sh FORM: prints the release number of eggs/version.go in one of these forms. Without git, the part from the +
# is omitted.
#
#   program  1.2-dev+0123abcd, and -dirty after it if there are uncommitted changes
#   package  1.2~dev+20260102030405.0123abcd, which dpkg and rpm sort by the commit's time, and before 1.2
#   semver   1.2.0-dev, for the Helm chart and the tags of a Go module
set -eu
cd "$(dirname "$0")/.."
release=$(sed -n 's/^const release = "\(.*\)"$/\1/p' eggs/version.go)
: "${release:?eggs/version.go has no release number}"

# Git must not look further up: unpacked sources may be inside another project's repository.
from_git() { TZ=UTC git --git-dir=.git "$@" 2>/dev/null || true; }

build=
case ${1:-} in
  program) build=$(from_git describe --always --abbrev=8 --dirty --exclude='*') ;;
  package)
    release=$(echo "$release" | tr - '~')
    build=$(from_git log -1 --abbrev=8 --date=format-local:%Y%m%d%H%M%S --format=%cd.%h)
    ;;
  semver) release=$(echo "$release" | sed -E 's/^([0-9]+\.[0-9]+)(-|$)/\1.0\2/') ;;
  *)
    echo "usage: version.sh program|package|semver" >&2
    exit 2
    ;;
esac
echo "$release${build:++$build}"
