#!/bin/bash
# test-env.sh PROGRAM ARGUMENTS...: runs a test binary for go test -exec, in the folder of its package. Syncs, garbage
# collection and page faults are a quarter of the tests' processor time, so this avoids them where they are not the
# subject. It records the time of the tests in the file $EGGS_TIMES.
unset GOGC
export GODEBUG=madvdontneed=0${GODEBUG:+,$GODEBUG}

case $PWD in
*/jepsen/scenario/* | */blackbox) ;; # the real programs choose their own rate
*) export GOGC=400 GOMEMLIMIT=3GiB ;;
esac

memory=/dev/shm need_kib=$((8 << 20))
use_memory() {
  free_kib=$(df --output=avail -k $memory 2>/dev/null | tail -1)
  if [ "${free_kib:-0}" -ge $need_kib ] && ! findmnt -no OPTIONS $memory | grep -qw noexec; then
    export TMPDIR=$memory
  fi
}
case $PWD in
*/jepsen/scenario/upgrade) use_memory ;;
*/blockd | */blockstore/* | */raftlog | */filecache | */jepsen/*) ;; # these test the use of a file system
*) use_memory ;;
esac
if [ -z "$EGGS_TIMES" ]; then exec "$@"; fi
. "${0%/*}/timed.sh" "$EGGS_TIMES" "test ${PWD#"${0%/tools/*}"/}" "$@"
