#!/bin/bash
# test-env.sh PROGRAM ARGUMENTS...: runs a test binary for go test -exec, in the folder of its package. Syncs, garbage
# collection and page faults are a quarter of the tests' processor time, so make check avoids them where they are not the
# subject.
unset GOGC
export GODEBUG=madvdontneed=0${GODEBUG:+,$GODEBUG}

case $PWD in
*/jepsen/scenario/* | */blackbox) ;; # the real programs choose their own rate
*) export GOGC=400 GOMEMLIMIT=3GiB ;;
esac

memory=/dev/shm need_kib=$((8 << 20))
case $PWD in
*/blockd | */blockstore/* | */raftlog | */filecache | */jepsen/*) ;; # these test the use of a file system
*)
  free_kib=$(df --output=avail -k $memory 2>/dev/null | tail -1)
  if [ "${free_kib:-0}" -ge $need_kib ] && ! findmnt -no OPTIONS $memory | grep -qw noexec; then
    export TMPDIR=$memory
  fi
  ;;
esac
exec "$@"
