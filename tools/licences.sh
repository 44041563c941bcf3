#!/bin/bash
# licences.sh MODULE...: prints the licence of EggsFS, and those of the Go packages that are linked into its programs:
# those of the main module, and those in the directories MODULE.
set -euo pipefail
cd "$(dirname "$0")/.."
echo "EggsFS is under the Apache License 2.0; Debian has its text as /usr/share/common-licenses/Apache-2.0."
echo "The programs contain the packages below, each under the licence that follows its name."
modules='{{with .Module}}{{if not (or .Main .Replace)}}{{.Path}} {{.Version}} {{.Dir}}{{end}}{{end}}'
{
  go list -deps -f "$modules" ./cmd/...
  for module in "$@"; do go list -C "$module" -deps -f "$modules" .; done
} | sort -u |
  while read -r path version dir; do
    printf '\n%s\n%s %s\n\n' ------------------------------------------------------------ "$path" "$version"
    find "$dir" -maxdepth 1 -type f \( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' \) |
      sort | xargs -rd '\n' cat
  done
