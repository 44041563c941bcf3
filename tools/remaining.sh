#!/bin/sh
# remaining.sh FILE: prints the arguments of go test for the tests that a run of make test (go test -json) has not
# completed. Those have not passed, have a skipped part, or have logged that they can cover more.
exec awk -F'"' '
  function field(name,  i) { for (i = 2; i < NF; i++) if ($i == name && $(i + 1) == ":") return $(i + 2) }
  field("Test") == "" { next }
  { top = field("Test"); sub(/\/.*/, "", top); key = field("Package") " " top; action = field("Action"); all[key] }
  action == "pass" && field("Test") == top { passed[key] }
  action == "skip" || action == "output" && /make check covers more/ { partial[key] }
  END {
    for (key in all) if (key in partial || !(key in passed)) { split(key, part, " "); packages[part[1]]; tests[part[2]] }
    for (test in tests) pattern = pattern "|" test
    if (!pattern) { print FILENAME " is no record of make test: it leaves out nothing" >"/dev/stderr"; exit 1 }
    print "-run ^(" substr(pattern, 2) ")$"
    fflush()
    for (p in packages) print p | "sort"
    close("sort")
  }' "$1"
