package mirror

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/mirror/transfer"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestCompareFindsEachProperty: two trees differ in each mirrored property once, and in some that are not mirrored.
func TestCompareFindsEachProperty(t *testing.T) {
	onSites(t, func(a, b *site) {
		_, err := Verify(b.Context(), b.config(a), nil)
		b.expectError(err, "nothing to compare")
		b.promote()
		ctx := a.Context()
		for i, s := range []*site{a, b} {
			check := func(_ any, err error) { require.NoError(s, err) }
			n, o := uint32(i), client.CreateOptions{Mtime: 1}
			for name, o := range map[string]client.CreateOptions{
				"mode": {Mtime: 1, Mode: n}, "owner": {Mtime: 1, UID: n}, "group": {Mtime: 1, GID: n},
				"mtime": {Mtime: eggs.Time(1 + i)}, fmt.Sprint("only", i): o, fmt.Sprint(".eggss3", i): o,
				"device": {Mtime: 1, Special: eggs.Special{Type: syscall.S_IFCHR, Device: n}},
				"xattr":  o, "acl": {Mtime: 1, Mode: 0o640}, "etag": o, "x0": o, "x1": o,
			} {
				s.write(ctx, s.root, name, "", o)
			}
			s.write(ctx, s.root, "size", "ab"[i:], o)
			s.write(ctx, s.root, "content", large(fmt.Sprint(i)), o)
			check(s.c.Symlink(ctx, s.root, "symlink", fmt.Sprint(i), o))
			check(s.c.Link(ctx, s.root, fmt.Sprint("x", i), s.root, "y"))
			check(nil, s.c.SetXattr(ctx, s.id("xattr"), "user.x", fmt.Append(nil, i), false, false))
			etag := s.id("etag")
			check(nil, s.c.SetXattr(ctx, etag, "user.s3.etag", []byte("e "+etag.String()), false, false))
			check(s.c.Mkdir(ctx, s.root, "dir", o))
			check(nil, s.c.SetPolicy(ctx, s.id("dir"), &wire.Policies{
				Files: &wire.FilesPolicy{Changeable: i == 0}, Inline: &wire.InlinePolicy{MaxSize: 10 + n},
			}, 0))
			if i == 0 {
				check(nil, s.c.SetXattr(ctx, s.id("acl"), client.AccessACL, []byte(namedUserACL), false, false))
			}
			for _, p := range []string{"", "dir"} {
				check(s.c.SetAttr(ctx, s.id(p), client.SetAttr{Mtime: &o.Mtime, Atime: new(eggs.Time(i))}))
			}
		}
		var found []string
		both := base{a.makeSnapshot(a.c, "s"), b.makeSnapshot(b.c, "s")}
		_, err = compare(ctx, b.config(a), both, nil, nil, func(d Difference) {
			found = append(found, d.Path+": "+d.Property)
		})
		require.NoError(b, err)
		slices.Sort(found)
		links := slices.DeleteFunc(slices.Clone(found), func(d string) bool { return d[0] < 'x' || d[1] == 'a' })
		if len(links) != 2 { // which of two names is reported depends on the ids
			b.Fatalf("differences of hard links: %q", links)
		}
		b.expect("differences", slices.DeleteFunc(found, func(d string) bool { return slices.Contains(links, d) }),
			`acl: xattr "system.posix_acl_access"`, "content: checksum", "device: type", "dir: files policy",
			"group: group", "mode: mode", "mtime: mtime", "only0: type", "only1: type", "owner: owner", "size: size",
			"symlink: target", `xattr: xattr "user.x"`)
	})
}

// TestCompareHoles: a hole may lose a short remainder, and nothing else.
func TestCompareHoles(t *testing.T) {
	const size = 8 * transfer.MinHole
	for _, c := range []struct {
		replica []client.Hole
		want    int
	}{
		{[]client.Hole{{Offset: 1, Size: size - 1}}, 0},
		{[]client.Hole{{Offset: 1, Size: size - transfer.MinHole}}, 1},
		{[]client.Hole{{Offset: 2, Size: size}}, 1},
		{[]client.Hole{{Offset: 1, Size: size}, {Offset: 2 * size, Size: size}}, 1},
		{nil, 1},
	} {
		p := &pair{attrs: [2]*client.Attr{{Holes: []client.Hole{{Offset: 1, Size: size}}}, {Holes: c.replica}}}
		if p.compareHoles(); len(p.differences) != c.want {
			t.Errorf("%v: got %v", c.replica, p.differences)
		}
	}
}

// TestVerifyOutlivesItsRound: Verify goes on in later rounds, finds renamed directories there, and compares each file
// of a directory of several pages once.
func TestVerifyOutlivesItsRound(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		const files = pageEntries + 100
		a.mkdir("d")
		dir := a.mkdir("d/sub")
		a.mkdir("gone")
		for i := range files {
			a.write(a.Context(), dir, fmt.Sprint(i), "x", client.CreateOptions{})
		}
		a.put("unreadable", large("x"))
		a.failDisks(eggs.E("test", eggs.IO, ""))
		m := b.start(b.config(a))
		_, err := m.Round(b.Context())
		require.NoError(b, err)
		a.failDisks(nil)
		report, err := Verify(b.Context(), b.config(a), func(Difference) { // after the first level
			require.NoError(a, a.c.Rename(a.Context(), a.root, "d", a.root, "moved", false))
			require.NoError(a, a.c.Rmdir(a.Context(), a.root, "gone"))
			b.round(m)
		})
		if err != nil || report.Rounds != 2 || report.Files != files || report.Differences != 1 ||
			report.Base != b.record().Base {
			b.Fatalf("got %+v, %v", report, err)
		}
	})
}

// TestDifferencesAreMarked: a failed verification left only an exit code. Its marker outlasts rounds, and ends with a
// success or a promotion.
func TestDifferencesAreMarked(t *testing.T) {
	needs.Time(t)
	onSites(t, func(a, b *site) {
		expect := func(want bool) {
			b.Helper()
			all, err := b.c.NamedSnapshots(b.Context(), b.root)
			if err != nil || slices.ContainsFunc(all, isMarker) != want {
				b.Fatalf("the snapshots are %v, want a marker: %v; %v", all, want, err)
			}
		}
		m := b.start(b.config(a))
		b.round(m)
		for _, n := range []int64{0, 1, 1, 0, 1} {
			require.NoError(b, VerifyReport{Differences: n}.Record(b.Context(), b.config(a)))
			_, err := m.Round(b.Context())
			require.NoError(b, err)
			expect(n > 0)
		}
		b.promote()
		expect(false)
	})
}
