#!/bin/bash
# updates.sh MODULE...: lists newer releases of the direct dependencies, and runs govulncheck. It fails on a known
# vulnerability, and if the check could not be made. VULNDB is the URL of another database, such as file:///DIR.
set -euo pipefail
# In a workspace, Go would add the checksums of the whole module graph to go.work.sum, and list the root's dependencies again.
export GOWORK=off
go=${GO:-go} work=$(mktemp -d) result=0
trap 'rm -rf "$work"' EXIT
for module; do
  echo "Updates for $module:"
  direct=$("$go" list -C "$module" -m -e -f '{{if not (or .Main .Indirect .Replace)}}{{.Path}}{{end}}' all)
  "$go" list -C "$module" -m -u -f '{{with .Update}}  {{.Path}} {{$.Version}} -> {{.Version}}{{end}}' $direct
done
GOBIN=$work "$go" install golang.org/x/vuln/cmd/govulncheck@v1.11.0
for module; do
  code=0
  "$work/govulncheck" -C "$module" ${VULNDB:+-db "$VULNDB"} ./... || code=$?
  case $code in
  0) ;;
  3) result=1 ;;
  *) echo "make updates: $module was NOT checked. govulncheck needs its database: use the network, or set VULNDB" >&2 && exit 1 ;;
  esac
done
exit $result
