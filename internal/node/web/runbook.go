package web

import (
	"cmp"
	"html/template"
	"regexp"
	"slices"
	"strings"
)

// runbookCodes lists the codes of the problems and warnings that each page of the runbook covers. The index has the
// advice for those without a page of their own.
var runbookCodes = map[string][]string{
	"README": {
		"udp-blocked", "gc-failing", "flapping", "store-copy-stale", "verify-failed", "drain-stuck", "too-few-disks",
	},
	"addresses":      {"node-moved"},
	"backup-failing": {"backup-failing", "backup-overdue"},
	"bad-blocks":     {"blocks-damaged", "disk-corrupting", "disk-lost-blocks"},
	"bug-report":     {"bug"},
	"check":          {"fsck-faults", "fsck-incomplete", "leaked-blocks", "replicas-differ"},
	"clock-wrong":    {"clock-ahead", "clock-behind", "clock-jumped", "clocks-differ", "shard-time-ahead"},
	"clones":         {"disk-copy"},
	"data-stalled":   {"data-stalled"},
	"disk-dead":      {"disk-failed", "disk-missing", "disk-retired", "disk-leaving", "leaving-uncounted"},
	"disk-full": {
		"low-space", "disks-fill-up", "writes-fail", "too-few-domains", "disk-no-inodes", "data-full",
		"data-low-space", "replica-too-large",
	},
	"disk-hangs":     {"disk-hangs"},
	"disk-read-only": {"disk-read-only", "disk-drained"},
	"disk-slow":      {"disk-slow"},
	"files-unsafe": {
		"files-lost", "files-unavailable", "files-degraded", "files-below-policy", "files-at-risk", "files-uncounted",
	},
	"group-stopped":      {"group-stopped", "replica-stopped"},
	"link-slow":          {"link-slow", "link-lossy", "link-mtu"},
	"log-damaged":        {"state-damaged"},
	"mirror-abandoned":   {"mirror-abandoned"},
	"mirror-lagging":     {"mirrors-lagging"},
	"no-majority":        {"no-majority", "no-leader", "node-awaits-majority"},
	"node-down":          {"node-down", "node-unreachable", "replicas-down"},
	"node-lost":          {"node-lost", "node-irreplaceable"},
	"repair-stuck":       {"repair-no-space"},
	"replica-missing":    {"replicas-missing", "replicas-lost"},
	"requests-fail":      {"requests-fail"},
	"restore":            {"no-backups", "restore-unconfirmed", "block-search"},
	"restore-drill":      {"restore-drill"},
	"scrub-overdue":      {"scrub-overdue"},
	"snapshot-overdue":   {"snapshots-overdue", "snapshots-suspended", "schedule-moved", "schedules-moved"},
	"status-not-healthy": {"node-not-ready", "spans-narrow"},
	"stored-full":        {"stored-near-limit"},
	"volume-full":        {"volume-near-limit"},
}

// runbookPage returns the name of the page for a code, or "" if the code is unknown, as one of a newer node may be.
func runbookPage(code string) string {
	for page, codes := range runbookCodes {
		if slices.Contains(codes, code) {
			return page
		}
	}
	return ""
}

// runbookInText matches the two ways in which a message names a page of the runbook.
var runbookInText = regexp.MustCompile(`docs/runbook/([a-z-]+)\.md|runbook: ([a-z-]+)`)

// linkRunbook turns the names of the runbook's pages in escaped text into links.
func (v *view) linkRunbook(escaped string) string {
	return runbookInText.ReplaceAllStringFunc(escaped, func(text string) string {
		m := runbookInText.FindStringSubmatch(text)
		name := cmp.Or(m[1], m[2])
		if !hasPage("runbook/" + name + ".md") {
			return text
		}
		return v.runbookLink(name)
	})
}

// remedy returns what is done about a problem, with a link to the runbook. The text may name the page itself.
func (v *view) remedy(code, doing string) template.HTML {
	text := v.linked(doing)
	if strings.Contains(string(text), `<a href="`+v.Top+"runbook/") {
		return text
	}
	return text + template.HTML(" ("+v.runbookLink(runbookPage(code))+")")
}

// runbookLink returns the HTML of a link to a page of the runbook, or to its index.
func (v *view) runbookLink(name string) string {
	if name == "" || name == "README" {
		return `<a href="` + v.Top + `runbook/">runbook</a>`
	}
	return `<a href="` + v.Top + "runbook/" + name + `.md">runbook: ` + name + "</a>"
}
