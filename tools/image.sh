#!/bin/bash
# image.sh BIN: builds localhost/eggsfs of the static programs in folder BIN, with the builder that this machine has.
set -euo pipefail
cd "$(dirname "$0")/.."
mkdir -p "$1"/volumes/{data,key}
cp LICENSE "$1"/
tools/licences.sh cmd/eggss3 cmd/eggscsi >"$1/copyright"
for builder in buildah podman docker; do
  command -v $builder >/dev/null && exec $builder build ${BUILDFLAGS:-} --platform "linux/$(go env GOARCH)" \
    -t localhost/eggsfs -f packaging/Containerfile "$1"
done
echo "needs buildah, podman or docker" >&2
exit 1
