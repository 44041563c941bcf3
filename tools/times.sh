#!/bin/sh
# times.sh FILE...: prints where the CPU time has gone, from the records of timed.sh: the costliest packages, the sums of
# compiling, linking and testing, and the phases. The time of a test includes that of the programs that it has run.
records=$(cat "$@" 2>/dev/null | grep '^[0-9]')
table() { # TITLE KINDS KEY LINES
  printf '%-60s %8s %8s\n' "$1" 'CPU s' 'elapsed'
  echo "$records" | awk -v kinds="^($2)\$" -v key="$3" '
    $4 ~ kinds { name = $4; if (key == "name") { name = $0; sub(/^[^ ]+ [^ ]+ [^ ]+ /, "", name); sub(/^(ci|phase) /, "", name) }
      cpu[name] += $2 + $3; elapsed[name] += $1 }
    END { for (name in cpu) printf "%.0f\t%-60.60s %8.0f %8.0f\n", cpu[name], "  " name, cpu[name], elapsed[name] }' |
    sort -rn | head -n "$4" | cut -f2
}
table 'The costliest packages' 'compile|link|test' name 25
table 'All packages' 'compile|link|test' kind 3
table 'The phases of make check' phase name 20
if echo "$records" | grep -q '^[^a-z]* ci '; then table 'The steps of .ci/run' ci name 20; fi
