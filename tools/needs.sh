#!/bin/bash
# needs.sh COMMAND...: installs the Debian package of each command that is missing. /usr/bin/COMMAND is Debian's own.
# It says what is missing, and fails, where it cannot install.
set -euo pipefail
declare -A package=(
  [fusermount3]=fuse3 [rsync]=rsync [git]=git [tar]=tar [setfattr]=attr [setfacl]=acl
  [protoc]=protobuf-compiler [ip]=iproute2 [nft]=nftables [curl]=curl
  [emacs]=emacs-nox [aws]=awscli [systemd-nspawn]=systemd-container [promtool]=prometheus
  [systemd-analyze]=systemd [smbd]=samba [qemu-aarch64]=qemu-user [dpkg-deb]=dpkg [rpm2archive]=rpm2cpio
)
missing=()
for c in "$@"; do
  command -v "$c" >/dev/null 2>&1 || missing+=("${package[${c##*/}]:-${c##*/}}")
done
[ ${#missing[@]} -gt 0 ] || exit 0
if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null 2>&1; then
  echo "missing: ${missing[*]}. Install with: sudo apt-get install ${missing[*]}" >&2
  exit 1
fi
apt-get update -qq
DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
