// Package docs embeds the manual, so that a node can serve it without a network or installed files.
package docs

import "embed"

// Pages are the Markdown files of this directory and its subdirectories.
//
//go:embed *.md */*.md
var Pages embed.FS
