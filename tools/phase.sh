#!/bin/bash
# phase.sh FILE NAME COMMAND...: runs the command, and appends its elapsed and processor time to FILE.
file=$1 name=$2
shift 2
TIMEFORMAT="$(printf %-12s "$name") %0R s, user %0U s, system %0S s"
{ time "$@" 2>&3; } 3>&2 2>>"$file"
