#!/bin/bash
# as-user.sh DIR COMMAND...: runs a command as the user nobody, in a copy of the checkout, which that user may be unable
# to reach. DIR is an empty directory below one that all users can enter. Afterwards DIR/cache and DIR/modules belong to
# root, who can use them as GOCACHE and GOMODCACHE. It needs root.
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$1
shift
as_user() { setpriv --reuid nobody --regid "$(id -g nobody)" --clear-groups "$@"; }

# Root downloads the modules, so the user needs none of its settings for proxies and certificates.
for module in . tools; do GOMODCACHE=$dir/modules go mod download -C $module; done
mkdir "$dir/checkout" "$dir/home"
tar -c --exclude=./bin --exclude=./run --exclude=./dist . | tar -x -C "$dir/checkout"
goroot=$(go env GOROOT)
if ! as_user test -x "$goroot/bin/go"; then
  cp -rL "$goroot" "$dir/go"
  goroot=$dir/go
fi

trap 'chown -hR root: "$dir"' EXIT
chown -hR nobody: "$dir"
as_user env -i -C "$dir/checkout" HOME="$dir/home" PATH="$goroot/bin:/usr/local/bin:/usr/bin:/bin" \
  GOCACHE="$dir/cache" GOMODCACHE="$dir/modules" GOFLAGS="$(go env GOFLAGS)" GOPROXY=off GOTOOLCHAIN=local "$@"
