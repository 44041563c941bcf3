#!/busybox sh
# The first process of the guest that run.sh boots. It runs each test of /tests in a process of its own.
trap '/busybox poweroff -nf' EXIT # a sync would wait for NFS mounts whose server has stopped
set -e
/busybox mount -t proc proc /proc
/busybox mount -t sysfs sysfs /sys
/busybox mount -t devtmpfs dev /dev
/busybox mount -t tmpfs -o size=16g tmp /tmp
while read -r module; do /busybox insmod "$module"; done </modules/order
/busybox mount -t fusectl fusectl /sys/fs/fuse/connections
/busybox mount -t 9p -o ro,trans=virtio,cache=loose,msize=512000 usr /usr
export PATH=/usr/sbin:/usr/bin HOME=/tmp EGGS_TEST_BIN=/programs EGGS_TEST_OWN_PROCESS=1
# The fuse tests serve their own page faults, for which one of Go's processors is not enough.
export GOMAXPROCS=4 GOGC=400
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
ln -s /proc/mounts /etc/mtab
truncate -s 8G /tmp/xfs.img
mkfs.xfs -q /tmp/xfs.img
mount -t xfs -o loop /tmp/xfs.img /var/tmp
chmod 1777 /var/tmp
chmod 666 /dev/fuse
ip link set lo up
ulimit -n 65536
echo "Linux $(uname -r)"
set +e

# Only a hang may reach this limit, in seconds of the guest.
limit=900

start_nfs_daemons() {
  export PATH=/nfs:$PATH LD_LIBRARY_PATH=/nfs
  [ ! -e /etc/exports ] || return 0
  mkdir -p /run/rpcbind /var/lib/nfs/v4recovery
  ln -s /run /var/run
  touch /etc/exports /var/lib/nfs/etab /var/lib/nfs/rmtab
  echo '127.0.0.1 localhost' >/etc/hosts
  echo '_rpc:x:900:900::/:' >>/etc/passwd
  mount -t nfsd nfsd /proc/fs/nfsd
  rpcbind && rpc.mountd
}

run() {
  if [ "${1#TestNFS}" != "$1" ]; then
    start_nfs_daemons
    EGGS_TEST_NFS=1 /programs/nfs.test -test.v -test.timeout ${limit}s -test.run "^$1\$"
  elif [ "$1" = TestMainJob ]; then
    TMPDIR=/var/tmp /programs/basics.test -test.v -test.timeout ${limit}s -test.run "^$1\$"
  elif [ "$1" = TestKeylessRights ]; then
    TMPDIR=/var/tmp /programs/users.test -test.v -test.timeout ${limit}s -test.run "^$1\$"
  else
    # A child closes the files of the mount during execve(2). While its parent waits for that, it keeps a processor and
    # holds up a garbage collection, and with it the mount.
    GOGC=off GOMEMLIMIT=2GiB GOMAXPROCS=8 \
      /programs/fuse.test -test.v -test.timeout ${limit}s -test.run "^$1\$" $(cat /flags)
  fi
}

# A process that waits for its own mount cannot exit until the connection is aborted.
abort_mounts() {
  for file in /sys/fs/fuse/connections/*/abort; do [ ! -e "$file" ] || echo 1 >"$file"; done
}

show_waiters() {
  for stack in $(grep -l 'request_wait_answer\|fuse_set_nowrite' /proc/*/task/*/stack); do head -v -n 12 "$stack"; done
  return 0
}

# A test may be skipped only because the mount has refused direct_io, which TestDirectIONeedsMappings checks.
skips_are_refusals() { [ "$(grep -c -e '--- SKIP' /tmp/output)" = "$(grep -c 'needs Linux 6.6' /tmp/output)" ]; }

for name in $(cat /tests); do
  (sleep $((limit + 5)) && show_waiters && abort_mounts) &
  if run "$name" >/tmp/output 2>&1 </dev/null && skips_are_refusals; then
    sed -n 's/^--- PASS:/passed/p; s/^--- SKIP: \([^ ]*\).*/passed \1: direct_io is refused/p' /tmp/output
  else
    grep -v level=DEBUG /tmp/output | head -n 300
    echo "FAILED $name"
  fi
  kill $! 2>/dev/null
  abort_mounts
done
