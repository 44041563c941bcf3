// Package testtree writes, reads and describes the files of a test through any client or view. An error fails the test.
//
// It does not use package treewalk, so that it can check the code that does.
package testtree

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"path"
	"slices"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// Write publishes a file.
func Write(
	ctx context.Context, t testing.TB, c client.API, dir eggs.InodeID, name string, data []byte, o client.CreateOptions,
) eggs.InodeID {
	t.Helper()
	w, err := c.Create(ctx, dir, name, o)
	require.NoError(t, err)
	_, err = w.Write(data)
	require.NoError(t, err)
	_, err = w.Close(ctx)
	require.NoError(t, err)
	return w.ID()
}

// Read returns the content of a file.
func Read(t testing.TB, view client.API, id eggs.InodeID) []byte {
	t.Helper()
	r, err := view.Open(t.Context(), id)
	require.NoError(t, err)
	defer r.Close()
	content, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	require.NoError(t, err)
	return content
}

// Content is Read for any inode. It returns nil unless that is a regular file with content.
func Content(t testing.TB, view client.API, a *client.Attr) []byte {
	t.Helper()
	if a.ID.Kind() != eggs.KindFile || a.Size == 0 {
		return nil
	}
	return Read(t, view, a.ID)
}

// List returns everything in a tree by its relative path. That of the root is "".
func List(t testing.TB, view client.API, root eggs.InodeID) map[string]*client.Attr {
	t.Helper()
	top, err := view.Stat(t.Context(), root)
	require.NoError(t, err)
	all := map[string]*client.Attr{}
	var visit func(p string, a *client.Attr)
	visit = func(p string, a *client.Attr) {
		if all[p] = a; !a.ID.IsDir() {
			return
		}
		for page, err := range client.EntryPages(t.Context(), view, a.ID, 100, true) {
			require.NoError(t, err)
			for _, e := range page {
				visit(path.Join(p, e.Name), e.Attr)
			}
		}
	}
	visit("", &top)
	return all
}

// Describe returns a line for each path of a List, with what every copy keeps, including content and hard links. Copies
// differ in the extended attributes and policies that they keep, so extra describes those.
func Describe(t testing.TB, view client.API, all map[string]*client.Attr, extra func(*client.Attr) string) []string {
	t.Helper()
	var lines []string
	first := map[eggs.InodeID]string{}
	for _, p := range slices.Sorted(maps.Keys(all)) {
		a := all[p]
		if _, seen := first[a.ID]; !seen {
			first[a.ID] = p
		}
		lines = append(lines, fmt.Sprintf("%q is %q %v %o %d:%d %d size %d %x %q %v %v %s", p, first[a.ID],
			a.ID.Kind(), a.Mode, a.UID, a.GID, a.Mtime, a.Size, crc32.ChecksumIEEE(Content(t, view, a)), a.Symlink,
			a.Special, a.Holes, extra(a)))
	}
	return lines
}

// Finished returns the targets that a name has had, each once, without the unfinished versions.
func Finished(versions []client.Version) (all []client.Version) {
	for i, v := range versions {
		if !v.Unfinished() && !client.Continues(versions, i) {
			all = append(all, v)
		}
	}
	return all
}
