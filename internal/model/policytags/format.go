package policytags

import (
	"fmt"
	"strings"
	"time"

	"eggsfs/internal/display"
	"eggsfs/internal/model/retention"
	"eggsfs/wire"
)

// Tag is the value of one tag, as Parse reads it.
type Tag struct{ Name, Value string }

func (t Tag) String() string { return t.Name + "=" + t.Value }

// Format returns all tags and limits of a directory, always in the same order. p may be nil.
func Format(p *wire.Policies) []Tag {
	tag := func(name string, isSet bool, value string) Tag {
		if !isSet {
			return Tag{name, "inherit"}
		}
		return Tag{name, value}
	}
	limit := func(name string, n uint64, value string) Tag {
		if n == 0 {
			return Tag{name, "none"}
		}
		return Tag{name, value}
	}
	versions := "protected"
	if p.GetVersions().GetDeletable() {
		versions = "deletable"
	}
	shards := "none"
	if p.GetShards().GetPerSubdirectory() {
		shards = PerSubdirectory
	}
	quota, stored, history := p.GetQuota(), p.GetStored(), p.GetHistory()
	return []Tag{
		tag("snapshot", p.GetSnapshot() != nil, formatRetention(p.GetSnapshot())),
		tag("span", p.GetSpan() != nil, formatSpans(p.GetSpan())),
		tag("inline", p.GetInline() != nil, formatSize(uint64(p.GetInline().GetMaxSize()))),
		tag("cell", p.GetStripe() != nil, formatSize(uint64(p.GetStripe().GetCellSize()))),
		tag("files", p.GetFiles() != nil, FilesValue(p.GetFiles())),
		tag("versions", p.GetVersions() != nil, versions),
		limit("quota", quota.GetMaxBytes(), formatSize(quota.GetMaxBytes())),
		limit("files", quota.GetMaxFiles(), fmt.Sprint(quota.GetMaxFiles())),
		limit("stored", stored.GetMaxBytes(), formatSize(stored.GetMaxBytes())),
		limit("history", history.GetMaxBytes(), formatSize(history.GetMaxBytes())),
		{"shards", shards},
	}
}

// FilesValue returns the value of the tag files.
func FilesValue(p *wire.FilesPolicy) string {
	if p.GetChangeable() {
		return "changeable"
	}
	return "write-once"
}

func formatRetention(p *wire.SnapshotPolicy) string {
	if retention.PolicyOf(p) == retention.UntilDeleted {
		return retention.UntilDeletedName
	}
	const day = 24 * time.Hour
	d := time.Duration(p.GetKeepForNs())
	text := display.Duration(d)
	if d > 0 && d%day == 0 {
		text = fmt.Sprintf("%dd", d/day)
	}
	if p.GetKeepVersions() > 0 {
		text += fmt.Sprint("+", p.KeepVersions)
	}
	return text
}

func formatSpans(p *wire.SpanPolicy) string {
	var classes []string
	for _, k := range p.GetClasses() {
		text := fmt.Sprintf("%s:%d+%d", formatSize(k.MaxSize), k.D, k.P)
		if k.Class != 0 {
			text += ":" + display.Class(k.Class)
		}
		classes = append(classes, text)
	}
	return strings.Join(classes, ",")
}

// formatSize uses the largest unit that needs no rounding.
func formatSize(n uint64) string {
	unit := ""
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB", "PiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, larger
	}
	return fmt.Sprint(n, unit)
}
