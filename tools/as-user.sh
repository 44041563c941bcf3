#!/bin/bash
# as-user.sh DIR COMMAND...: runs a command as the user nobody, in a copy of the checkout, which that user may be unable
# to reach. DIR is an empty directory below one that all users can enter. GOCACHE and GOMODCACHE must be set to such
# directories, too. They belong to that user meanwhile, and to root afterwards. It needs root.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$1
shift
lent=("$dir" "${GOCACHE:?}" "${GOMODCACHE:?}")
as_user() { setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"; }

# Root downloads the modules, so the user needs none of its settings for proxies and certificates.
for module in . tools; do go mod download -C $module; done
mkdir "$dir/checkout" "$dir/home"
tar -c --exclude=./bin --exclude=./run --exclude=./dist . | tar -x -C "$dir/checkout"
goroot=$(go env GOROOT)
if ! as_user test -x "$goroot/bin/go"; then
  cp -rL "$goroot" "$dir/go"
  goroot=$dir/go
fi

trap 'chown -hR root: "${lent[@]}"' EXIT
chown -hR nobody: "${lent[@]}"
as_user env -i -C "$dir/checkout" HOME="$dir/home" PATH="$goroot/bin:/usr/local/bin:/usr/bin:/bin" \
  GOCACHE="$GOCACHE" GOMODCACHE="$GOMODCACHE" GOFLAGS="$(go env GOFLAGS)" GOPROXY=off GOTOOLCHAIN=local "$@"
