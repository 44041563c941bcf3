// Package runbook embeds the runbook, so that the status page can serve it without a network or installed files.
package runbook

import "embed"

// Pages are the Markdown files of this directory.
//
//go:embed *.md
var Pages embed.FS
