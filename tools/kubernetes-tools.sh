#!/bin/bash
# kubernetes-tools.sh DIR [PREFIX]: puts what make kubernetes-test runs into DIR, unless it is there. It installs nothing.
#
#   DIR/debian      containerd, runc, the CNI plugins and busybox, unpacked from Debian's packages
#   DIR/kubernetes  etcd, helm and Kubernetes from conda-forge, or a link to PREFIX, which has them in bin/
#   DIR/coredns     CoreDNS, in the same way
#   DIR/sidecars    the CSI sidecars, the snapshot controller and its CRDs, built from tools/sidecars
#   DIR/released    the chart and the programs of release 0.3, and the chart of 0.4, from which the test upgrades
set -euo pipefail
mkdir -p "$1"
dir=$(realpath "$1")
prefix=${2:+$(realpath "$2")}
sidecars=$(realpath "$(dirname "$0")/sidecars")
repository=$(realpath "$(dirname "$0")/..")
released=ffd98f8c
fail() { echo "make kubernetes-test: $*" >&2; exit 1; }
work=$(mktemp -d "$dir/unfinished.XXXXXX") # in DIR, so that a finished part is moved atomically
trap 'rm -rf "$work"' EXIT

if [ ! -d "$dir/debian" ]; then
  mkdir "$work/download"
  cd "$work/download"
  apt-get download -qq containerd runc containernetworking-plugins busybox-static ||
    fail "cannot download Debian's packages: run apt-get update"
  for package in *.deb; do dpkg -x "$package" files; done
  mv files "$dir/debian"
fi

# conda NAME PROGRAM PACKAGE...: makes DIR/NAME a link to PREFIX if that has the program, or else installs the packages.
conda() {
  local target=$dir/$1 program=bin/$2
  shift 2
  if [ -n "$prefix" ] && [ -x "$prefix/$program" ]; then
    [ -L "$target" ] || [ ! -e "$target" ] || fail "$target exists: remove it to use $prefix"
    ln -sfn "$prefix" "$target"
  elif [ ! -x "$target/$program" ]; then
    command -v micromamba >/dev/null ||
      fail "micromamba is missing. Install it, or set KUBE_PREFIX to a directory with $program and the rest of: $*"
    [ ! -L "$target" ] || rm "$target"
    micromamba create -q -y -p "$target" --override-channels -c conda-forge "$@"
  fi
}
conda kubernetes kubelet etcd kubernetes-helm kubernetes-{server,node,client}=1.34
conda coredns coredns coredns
for program in etcd helm kubectl kubelet kube-{apiserver,controller-manager,scheduler}; do
  [ -x "$dir/kubernetes/bin/$program" ] || fail "${prefix:-$dir/kubernetes}/bin/$program is missing"
done

if ! cmp -s "$sidecars/go.mod" "$dir/sidecars/go.mod"; then
  echo "Building the CSI sidecars, once (about 5 minutes)"
  cd "$sidecars"
  CGO_ENABLED=0 GOFLAGS='-buildvcs=false -trimpath' "${GO:-go}" build -ldflags=-s \
    -gcflags='all=-N -l -dwarf=false -c=1' -o "$dir/sidecars/" tool
  module() { "${GO:-go}" list -m -f '{{.Dir}}' "github.com/kubernetes-csi/external-snapshotter/$1"; }
  install -m 644 -D -t "$dir/sidecars/crds" "$(module client/v8)"/config/crd/snapshot.*.yaml
  cp go.mod "$dir/sidecars/"
fi

if [ ! -d "$dir/released" ]; then
  echo "Building the released programs, once"
  mkdir "$work/source"
  cd "$work/source"
  git -C "$repository" archive $released | tar x || fail "git lacks the commit $released: run git fetch --unshallow"
  build() { CGO_ENABLED=0 "${GO:-go}" build -C "$1" -buildvcs=false -ldflags=-s -o "$work/source/out/" "${@:2}"; }
  build . ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse
  build cmd/eggscsi .
  cp -rL packaging/helm/eggsfs out/chart
  mv out "$dir/released"
fi
