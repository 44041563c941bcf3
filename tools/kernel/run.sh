#!/bin/bash
# run.sh KERNEL PROGRAMS OUT PATTERN [FLAG...]: boots the kernel that fetch.sh has put into the folder KERNEL, under qemu
# and without a network. There it runs TestMainJob, TestKeylessRights, TestNFS* and the tests of package fuse, if they
# match PATTERN. PROGRAMS has the static programs and test binaries. The FLAGs are for fuse.test.
#
# OUT/passed lists the tests that have passed, which RESUME=1 leaves out. A skipped test counts as failed.
set -euo pipefail
kernel=$1 programs=$2 out=$3 pattern=$4
shift 4
root=$(mktemp -d)
trap 'rm -rf "$root" "$root.cpio"' EXIT
mkdir -p "$out" "$root"/{dev,etc,proc,programs,sys,tmp,usr,var/tmp}
chmod 755 "$root"
[ -n "${RESUME:-}" ] || rm -f "$out/passed" "$out/console.log"
touch "$out/passed"

# The tests to run, by test binary. Those of the scenarios run the real programs.
declare -A tests=([fuse]=^Test [basics]=^TestMainJob [users]=^TestKeylessRights [nfs]=^TestNFS)
list() { [ ! -e "$programs/$1.test" ] || EGGS_TEST_BIN=$programs "$programs/$1.test" -test.list "${tests[$1]}"; }
binaries=(fuse users basics nfs)
chosen=$(for binary in "${binaries[@]}"; do list "$binary" || exit; done | grep -E "$pattern") ||
  { echo "kernel test: no test matches $pattern" >&2; exit 1; }
remaining() { grep -vxFf "$out/passed" <<<"$chosen"; }
remaining >"$root/tests" || exit 0
echo "$*" >"$root/flags"

for binary in "${binaries[@]}"; do
  grep -qxFf <(list "$binary") "$root/tests" || continue
  cp "$programs/$binary.test" "$root/programs"
  [ "$binary" = fuse ] || cp "$programs"/{eggs,eggsnode,eggsfuse} "$root/programs"
done
cp -r "$kernel"/{busybox,etc,modules,nfs} "$root"
cp "$(dirname "$0")/init.sh" "$root/init"
# The guest runs this machine's shell and tools, from a read-only /usr.
cp -a /etc/{alternatives,group,ld.so.cache,passwd} "$root/etc"
ln -s usr/{bin,lib,lib64,sbin} "$root"
busybox=$(realpath "$kernel/busybox")
(cd "$root" && find . | "$busybox" cpio -o -H newc -R 0:0 2>/dev/null) >"$root.cpio"

# -icount ties the guest's clock to its instructions, so that a busy host causes no timeouts.
# Tests of NFS mostly wait, so a run of only those skips the guest's idle time.
idle=on
grep -qv ^TestNFS "$root/tests" || idle=off
# With random addresses, qemu would translate each program again at each start.
qemu-system-x86_64 -accel tcg -icount shift=0,sleep=$idle -cpu Westmere -smp 1 -m 4000 -nodefaults -nic none -display none \
  -serial stdio -no-reboot -kernel "$kernel/vmlinuz" -initrd "$root.cpio" \
  -virtfs local,path=/usr,mount_tag=usr,security_model=none,readonly=on,multidevs=remap \
  -append 'console=ttyS0 quiet panic=-1 norandmaps mitigations=off init_on_alloc=0 cryptomgr.notests' </dev/null |
  while IFS= read -r line; do
    echo "${line%$'\r'}"
    if [[ $line =~ ^passed\ (Test[[:alnum:]_]+) ]]; then echo "${BASH_REMATCH[1]}" >>"$out/passed"; fi
  done | tee -a "$out/console.log"

if failed=$(remaining); then
  echo "kernel test: these failed or did not run (see $out/console.log):" $failed >&2
  exit 1
fi
