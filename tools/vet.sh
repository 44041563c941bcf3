#!/bin/bash
# vet.sh is the vet tool of make lint. It runs Go's own, except on the dependencies of the checked packages. Those are
# analyzed only for facts, such as which of their functions wrap printf, which is slow with an empty cache.
set -euo pipefail
config=${*: -1}
if [[ $config == *.cfg ]]; then
  text=$(<"$config")
  if [[ $text == *'"VetxOnly": true'* && $text =~ \"VetxOutput\":\ \"([^\"]+)\" ]]; then
    : >"${BASH_REMATCH[1]}"
    if [[ $text =~ \"Stdout\":\ \"([^\"]+)\" ]]; then : >"${BASH_REMATCH[1]}"; fi
    exit
  fi
fi
exec "$EGGS_VET" "$@"
