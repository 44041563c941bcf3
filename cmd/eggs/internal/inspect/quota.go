package inspect

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
)

// QuotaLine is a quota that applies to a directory, and what is used of it.
type QuotaLine struct {
	cli.PathField           // of the directory that the quota was set for
	MaxBytes      int64     `json:"max_bytes,omitempty"`
	MaxFiles      int64     `json:"max_files,omitempty"`
	Used          UsageLine `json:"used"`
	MaxStored     int64     `json:"max_stored_bytes,omitempty"`
	Stored        int64     `json:"stored_bytes,omitempty"`
}

func (q QuotaLine) String() string {
	var parts []string
	if q.MaxBytes > 0 {
		parts = append(parts, fmt.Sprintf("%s of %s", humanize.IBytes(uint64(q.Used.Bytes)),
			humanize.IBytes(uint64(q.MaxBytes))))
	}
	if q.MaxFiles > 0 {
		parts = append(parts, fmt.Sprintf("%s of %s files", humanize.Comma(q.Used.Files+q.Used.Directories),
			humanize.Comma(q.MaxFiles)))
	}
	text := strings.Join(parts, ", ") + " used"
	if q.MaxStored > 0 {
		stored := humanize.IBytes(uint64(q.Stored)) + " of " + humanize.IBytes(uint64(q.MaxStored)) + " stored"
		if text += ", " + stored; len(parts) == 0 {
			text = stored
		}
	}
	return text + " below " + cli.Quoted(q.Path)
}

// QuotasOf lists the quotas that apply to a directory.
func QuotasOf(ctx context.Context, c *client.Client, p string, dir eggs.InodeID) ([]QuotaLine, error) {
	all, err := c.Quotas(ctx, dir)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return quotaLines(all, pathsAbove(ctx, c, p)), nil
}

// pathsAbove returns a function that finds the path of a directory at or above p, unless p leads through a symlink.
func pathsAbove(ctx context.Context, c *client.Client, p string) func(eggs.InodeID) string {
	p = path.Clean(p)
	paths := map[eggs.InodeID]string{c.Root(): "/"}
	dir, end := c.Root(), 0
	for name := range strings.SplitSeq(p[1:], "/") {
		end += len("/") + len(name)
		e, err := c.Lookup(ctx, dir, name)
		dir = e.Target
		if err != nil || !dir.IsDir() { // a symlink
			a, _ := c.Walk(ctx, p[:end]+"/.")
			dir = a.ID
			continue
		}
		paths[dir] = p[:end]
	}
	return func(id eggs.InodeID) string { return paths[id] }
}

// quotaLines converts quotas. pathOf returns "" for a directory whose path is not known.
func quotaLines(all []client.Quota, pathOf func(eggs.InodeID) string) (lines []QuotaLine) {
	for _, q := range all {
		at := cmp.Or(pathOf(q.Dir), "directory "+q.Dir.String())
		lines = append(lines, QuotaLine{
			cli.FieldOf(at), q.MaxBytes, q.MaxFiles,
			UsageLine{q.Used.Bytes, q.Used.Files, q.Used.Directories},
			q.MaxStored, q.Stored,
		})
	}
	return lines
}

// UsageLine is how much is in a directory and below it.
type UsageLine struct {
	Bytes       int64 `json:"bytes"`
	Files       int64 `json:"files"`
	Directories int64 `json:"directories"`
}

func (u *UsageLine) String() string {
	return fmt.Sprintf("%s (%s bytes) in %s files, %s directories", humanize.IBytes(uint64(u.Bytes)),
		humanize.Comma(u.Bytes), humanize.Comma(u.Files), humanize.Comma(u.Directories))
}

func QuotasOnMount(dir string, quotas []client.Quota) []QuotaLine {
	return quotaLines(quotas, localPathsAbove(dir))
}

// localPathsAbove is pathsAbove for a path on a mount.
func localPathsAbove(dir string) func(eggs.InodeID) string {
	return func(id eggs.InodeID) string { return keyless.FindAbove(dir, id) }
}
