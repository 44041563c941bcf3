#!/bin/bash
# fetch.sh DIR [KERNEL]: puts a kernel, the modules that the tests need and their programs into DIR. KERNEL is a Debian
# package file, or a folder with boot/vmlinuz-* and lib/modules. The default is this Debian's kernel. Nothing is installed.
set -euo pipefail
dir=$(realpath -m "$1") kernel=${2:+$(realpath -e "$2")}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p out/modules
[ "$(id -u)" != 0 ] || chown _apt . # apt downloads as this user

apt-get download -qq busybox-static
dpkg -x busybox-static*.deb busybox
cp "$(find busybox -path '*/bin/busybox')" out/
# Installing these would start an NFS server on this machine.
apt-get download -qq nfs-kernel-server rpcbind libwrap0 libtirpc3 libtirpc-common libnsl2 libevent-core-2.1-7 netbase
for package in nfs*.deb rpcbind*.deb lib*.deb netbase*.deb; do dpkg -x "$package" nfs; done
mkdir -p out/nfs out/etc
find nfs \( -path '*sbin/*' -o -name 'lib*.so*' \) -exec cp -a {} out/nfs \;
cp nfs/etc/{netconfig,protocols,rpc,services} out/etc
if [ -z "$kernel" ]; then
  apt-get download -qq "$(apt-cache depends linux-image-amd64 | awk '/Depends: linux-image/ { print $2 }')"
  kernel=$(echo linux-image*.deb)
fi
if [ -f "$kernel" ]; then
  dpkg -x "$kernel" unpacked
  kernel=unpacked
fi
images=("$kernel"/boot/vmlinuz-*)
if [ ${#images[@]} != 1 ] || [ ! -f "${images[0]}" ]; then
  echo "fetch kernel ${2:-of Debian}: it must have exactly one boot/vmlinuz-*" >&2
  exit 1
fi
cp "${images[0]}" out/vmlinuz

# add_module NAME lists a module in modules/order, after those that it depends on. One without a file is built in.
add_module() {
  local file needed copy=out/modules/${1//-/_}.ko
  file=$(find "$kernel" -name "${1//[-_]/[-_]}.ko*" -print -quit)
  [ -n "$file" ] && [ ! -e "$copy" ] || return 0
  case $file in
  *.xz) out/busybox xzcat "$file" ;;
  *.zst) zstdcat "$file" ;;
  *) cat "$file" ;;
  esac >"$copy"
  for needed in $(grep -az '^depends=' "$copy" | tr ',\0' '  ' | cut -d= -f2); do add_module "$needed"; done
  echo "${copy#out}" >>out/modules/order
}
touch out/modules/order
for module in fuse virtio_pci 9pnet_virtio 9p loop crc32c_generic xfs nfsd nfsv3 nfsv4; do add_module $module; done
mkdir -p "$dir"
cp -r out/. "$dir"
