#!/bin/bash
# install-test.sh PACKAGE [NEWER]: installs a Debian package or an RPM on a bare Debian in a container that systemd
# boots, and does there what an operator does: tools/install-test-inside.sh. That includes an upgrade to NEWER, or to
# PACKAGE again. The container has no network but loopback. BASE=FOLDER names a system made by debootstrap before, which
# is copied, and gets the packages below that it lacks.
set -euo pipefail
cd "$(dirname "$0")/.."
format=${1##*.}
[ -f "$1" ] || { echo "no package to test: run make deb" >&2; exit 2; }
dir=$(mktemp -d /var/tmp/eggsfs-install-test.XXXXXX)
root=$dir/root
packages=systemd,systemd-sysv,libnss-systemd,fuse3,plocate,rclone,jq,attr
[ "$format" = deb ] || packages+=,rpm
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
  DEBIAN_FRONTEND=noninteractive chroot "$root" apt-get install -y --no-install-recommends --no-upgrade \
    ${packages//,/ } >"$dir/apt" 2>&1 || { tail "$dir/apt"; exit 1; }
else
  debootstrap --variant=minbase --include=$packages bookworm "$root" >"$dir/debootstrap" ||
    { tail "$dir/debootstrap"; exit 1; }
fi
cp "$1" "$root/eggsfs.$format"
cp "${2:-$1}" "$root/newer.$format"
cp tools/install-test-inside.sh "$root/test.sh"
cat >"$root/etc/systemd/system/install-test.service" <<END
[Unit]
After=multi-user.target
[Service]
ExecStart=/bin/bash /test.sh $format
StandardOutput=file:/test.log
StandardError=inherit
ExecStopPost=systemctl exit
END
mkdir -p "$root/etc/systemd/system/default.target.wants"
ln -s ../install-test.service "$root/etc/systemd/system/default.target.wants/"

timeout --kill-after=30 "${LIMIT:-900}" systemd-nspawn --quiet --directory="$root" --boot --private-network \
  "${own[@]}" --bind=/dev/fuse --console=pipe </dev/null >"$dir/console" 2>&1 || true
cat "$root/test.log" || { tail -50 "$dir/console"; exit 1; }
tail -1 "$root/test.log" | grep -qx passed
