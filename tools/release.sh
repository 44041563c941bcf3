#!/bin/bash
# release.sh HOST_BIN BIN...: makes a Debian package and an RPM of the programs in each directory BIN, and lists their
# checksums in dist/SHA256SUMS. HOST_BIN has the programs for this machine.
set -euo pipefail
cd "$(dirname "$0")/.."
packages=()
for bin in "${@:2}"; do
  made=$(DIST=dist HOST_BIN=$1 tools/package.sh "$bin" deb rpm)
  packages+=($made)
done
cd dist
sha256sum "${packages[@]#dist/}" | tee SHA256SUMS
