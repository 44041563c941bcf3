#!/bin/bash
# deps.sh DIR COMMAND...: installs the Debian package of each missing command, and puts promtool and helm into DIR unless
# they are in PATH. It starts no service.
set -euo pipefail
dir=$1
shift
have() { command -v "$1" >/dev/null 2>&1; }
packages=$("$(dirname "$0")/needs.sh" --list "$@")

if [ -n "$packages" ] || ! have promtool; then
  if [ "$(id -u)" != 0 ] || ! have apt-get; then
    echo "make deps needs root and apt-get to install: $packages $(have promtool || echo promtool)" >&2
    exit 1
  fi
  apt-get update -qq
fi
if [ -n "$packages" ]; then
  echo "Installing $packages"
  # With SYSTEMD_OFFLINE, systemctl ignores a package's request to start a unit.
  SYSTEMD_OFFLINE=1 DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $packages >/dev/null
fi

mkdir -p "$dir"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

if ! have promtool; then
  echo "Unpacking promtool into $dir"
  # Up to Debian 12 it is part of the package of the Prometheus service.
  package=promtool
  [ -n "$(apt-cache show $package 2>/dev/null)" ] || package=prometheus
  chown _apt . # apt downloads as this user
  apt-get download -qq $package
  dpkg -x ./*.deb debian
  install debian/usr/bin/promtool "$dir/"
fi

# Debian has no helm. Compiling it takes minutes, so conda-forge's build is preferred.
if ! have helm; then
  echo "Putting helm into $dir"
  if have micromamba; then
    micromamba create -q -y -p "$work/conda" --override-channels -c conda-forge kubernetes-helm=4.2
    install conda/bin/helm "$dir/"
  else
    CGO_ENABLED=0 GOBIN=$dir "${GO:-go}" install -ldflags=-s -gcflags='all=-N -l -dwarf=false' helm.sh/helm/v4/cmd/helm@v4.2.4
  fi
fi
