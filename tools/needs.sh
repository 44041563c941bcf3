#!/bin/bash
# needs.sh COMMAND...: fails if a command is missing, and says how to install it. /usr/bin/COMMAND is Debian's own.
# python3-MODULE stands for a module of Debian's Python.
# needs.sh --list COMMAND...: prints the Debian packages of the missing commands instead.
set -euo pipefail
declare -A package=(
  [fusermount3]=fuse3 [setfattr]=attr [setfacl]=acl [protoc]=protobuf-compiler [ip]=iproute2 [tc]=iproute2 [nft]=nftables
  [emacs]=emacs-nox [aws]=awscli [systemd-nspawn]=systemd-container [systemd-analyze]=systemd [smbd]=samba
  [gencat]=libc6-dev [scp]=openssh-client [sftp-server]=openssh-sftp-server
  [qemu-aarch64]=qemu-user [dpkg-deb]=dpkg [rpm2archive]=rpm2cpio [mkfs.xfs]=xfsprogs
  [qemu-system-x86_64]=qemu-system-x86 [mdb_load]=lmdb-utils [chromedriver]=chromium-driver
)
list=false
if [ "$1" = --list ]; then list=true && shift; fi
missing=() packages=() remedy=
for c in "$@"; do
  case $c in
    python3-*) /usr/bin/python3 -c "import ${c#python3-}" 2>/dev/null && continue ;;
    *) command -v "$c" >/dev/null 2>&1 && continue ;;
  esac
  missing+=("$c") packages+=("${package[${c##*/}]:-${c##*/}}")
  case $c in promtool | helm) remedy="make deps" ;; esac
done
if $list; then
  echo "${packages[*]}"
elif [ ${#missing[@]} -gt 0 ]; then
  echo "missing: ${missing[*]}. Install as root with: ${remedy:-apt-get install ${packages[*]}}" >&2
  exit 1
fi
