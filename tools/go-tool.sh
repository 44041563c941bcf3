#!/bin/bash
# go-tool.sh TOOL ARGUMENTS...: runs the compiler, the assembler or the linker for go -toolexec, and records its time in
# the file $EGGS_TIMES.

# Where the packages alone keep all processors busy, a tool with one thread and no early collection takes an eighth less.
if ((EGGS_PROCESSORS <= 2)); then export GOMAXPROCS=1 GOGC=off GOMEMLIMIT=1GiB; fi
if [ -z "$EGGS_TIMES" ] || [ -z "$TOOLEXEC_IMPORTPATH" ]; then exec "$@"; fi
. "${0%/*}/timed.sh" "$EGGS_TIMES" "${1##*/} ${TOOLEXEC_IMPORTPATH%% *}" "$@"
