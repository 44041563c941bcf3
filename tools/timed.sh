#!/bin/bash
# timed.sh FILE "KIND NAME" COMMAND...: runs the command, and appends its elapsed, user and system seconds and the label
# to FILE. times.sh sums up such files.
file=$1 TIMEFORMAT="%2R %2U %2S $2"
shift 2
{ time "$@" 2>&$stderr {stderr}>&-; } {stderr}>&2 2>>"$file" # make's job server has the low descriptors
code=$?
if ((code > 128)); then echo "$1: exit code $code, as after signal $((code - 128))" >&2; fi # bash's notice is in FILE
exit $code
