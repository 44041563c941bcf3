#!/bin/sh
# skipped.sh FILE: counts the skipped tests of the run that FILE records (go test -json), by their reason.
# skipped.sh --fail FILE: names each skipped test, and fails if there is one.
# Both fail if no test has passed.
fail=0
if [ "$1" = --fail ]; then fail=1 && shift; fi
exec awk -F'"' -v fail=$fail '
  function field(name,  i) { for (i = 2; i < NF; i++) if ($i == name && $(i + 1) == ":") return $(i + 2) }
  field("Test") == "" { next }
  { test = field("Package") " " field("Test"); action = field("Action") }
  action == "output" && match($0, /\.go:[0-9]+: /) {
    reason[test] = substr($0, RSTART + RLENGTH)
    sub(/\\n".*$/, "", reason[test])
  }
  action == "pass" { passed++ }
  action == "skip" {
    skipped++
    if (fail) print "skipped: " test ": " reason[test]
    sub(/^needs the program .*/, "needs another program", reason[test])
    count[reason[test]]++
  }
  END {
    if (!passed) { print FILENAME " records no test that has passed"; exit 1 }
    if (fail) exit (skipped > 0)
    print "Tests left out, by reason:"
    fflush()
    for (r in count) printf "%6d  %s\n", count[r], r | "sort -rn"
    close("sort -rn")
  }' "$1"
