#!/bin/bash
# deb-test.sh: installs the newest package of dist/ on a bare Debian in a container that systemd boots, and does there
# what an operator does: tools/deb-test-inside.sh. The container has no network but loopback. BASE=FOLDER names a
# system made by debootstrap before, with the packages below, which is copied.
set -euo pipefail
cd "$(dirname "$0")/.."
deb=$(ls -t dist/eggsfs_*.deb | head -1)
dir=$(mktemp -d /var/tmp/eggsfs-deb-test.XXXXXX)
root=$dir/root
packages=systemd,systemd-sysv,fuse3,plocate,rclone,jq,attr
own=()
cleanup() {
  rm -rf --one-file-system "$dir"
  if [ ${#own[@]} -gt 0 ]; then
    rmdir /run/systemd/nspawn/propagate/root 2>/dev/null || true
    find /sys/fs/cgroup/*/payload /sys/fs/cgroup/*/supervisor -depth -type d -delete 2>/dev/null || true
  fi
}
trap cleanup EXIT
# Without systemd on this machine nobody makes a unit for the container.
[ -d /run/systemd/system ] || own=(--register=no --keep-unit)

if [ -n "${BASE:-}" ]; then
  cp -a "$BASE" "$root"
else
  debootstrap --variant=minbase --include=$packages bookworm "$root" >"$dir/debootstrap" ||
    { tail "$dir/debootstrap"; exit 1; }
fi
cp "$deb" "$root/eggsfs.deb"
cp tools/deb-test-inside.sh "$root/test.sh"
cat >"$root/etc/systemd/system/deb-test.service" <<END
[Unit]
After=multi-user.target
[Service]
ExecStart=/bin/bash /test.sh
StandardOutput=file:/test.log
StandardError=inherit
ExecStopPost=systemctl exit
END
mkdir -p "$root/etc/systemd/system/default.target.wants"
ln -s ../deb-test.service "$root/etc/systemd/system/default.target.wants/"

timeout --kill-after=30 "${LIMIT:-900}" systemd-nspawn --quiet --directory="$root" --boot --private-network \
  "${own[@]}" --bind=/dev/fuse --console=pipe </dev/null >"$dir/console" 2>&1 || true
cat "$root/test.log" || { tail -50 "$dir/console"; exit 1; }
tail -1 "$root/test.log" | grep -qx passed
