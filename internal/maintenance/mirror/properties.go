package mirror

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
)

// holeTolerance is the size in bytes of the shortest hole. A long hole is cut into spans according to each side's
// parity, and a shorter remainder is stored as zeros.
const holeTolerance = 4 << 20

func typeOf(a *client.Attr) string {
	switch {
	case a == nil:
		return "missing"
	case a.ID.IsDir():
		return "directory"
	case a.ID.Kind() == eggs.KindSymlink:
		return "symlink"
	case a.Special != eggs.Special{}:
		return fmt.Sprintf("special file of type %#o and device %#x", a.Special.Type, a.Special.Device)
	}
	return "file"
}

// compare sets p.differences to those of all properties but hard links.
func (p *pair) compare(ctx context.Context, cfg Config) error {
	source, replica := p.attrs[0], p.attrs[1]
	if check(p, "type", "%s", typeOf(source), typeOf(replica)); len(p.differences) > 0 {
		return nil
	}
	check(p, "size", "%d", source.Size, replica.Size)
	check(p, "target", "%q", source.Symlink, replica.Symlink)
	check(p, "mode", "%04o", source.Mode, replica.Mode)
	check(p, "owner", "%d", source.UID, replica.UID)
	check(p, "group", "%d", source.GID, replica.GID)
	check(p, "mtime", "%v", source.Mtime, replica.Mtime)
	if want := filesTag(source); p.path != "" || want != inherited { // no snapshot has what a root inherits
		check(p, "files policy", "%s", want, filesTag(replica))
	}
	p.compareXattrs()
	p.compareHoles()
	if source.ID.Kind() != eggs.KindFile || source.Size != replica.Size {
		return nil
	}
	want, err := treesync.Checksum(ctx, cfg.Source, source)
	got, other := treesync.Checksum(ctx, cfg.Replica, replica)
	if err = cmp.Or(err, other); err != nil {
		return fileError{p.path, err}
	}
	check(p, "checksum", "%08x", want, got)
	return nil
}

func check[T comparable](p *pair, property, format string, source, replica T) {
	if source != replica {
		p.differences = append(p.differences, Difference{
			Path: p.path, Property: property,
			Source: fmt.Sprintf(format, source), Replica: fmt.Sprintf(format, replica),
		})
	}
}

const inherited = "inherited"

func filesTag(a *client.Attr) string {
	switch tag := a.Policies.GetFiles(); {
	case tag == nil && !a.IsVolume():
		return inherited
	case tag.GetChangeable():
		return "changeable"
	}
	return "write-once"
}

// compareXattrs includes ACLs.
func (p *pair) compareXattrs() {
	source, replica := p.attrs[0], p.attrs[1]
	want := fileattr.OfCopy(source.Xattrs, source.ID, source.ContentID(), fileattr.Inode(replica.ID))
	got := fileattr.OfCopy(replica.Xattrs, replica.ID, replica.ContentID(), fileattr.Inode(replica.ID))
	describe := func(all map[string][]byte, name string) string {
		if value, ok := all[name]; ok {
			return strconv.Quote(string(value))
		}
		return "missing"
	}
	names := slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(want)), maps.Keys(got))))
	for _, name := range slices.Compact(names) {
		check(p, "xattr "+strconv.Quote(name), "%s", describe(want, name), describe(got, name))
	}
}

// compareHoles reports the first hole that differs.
func (p *pair) compareHoles() {
	at := func(side, i int) (client.Hole, string) {
		if holes := p.attrs[side].Holes; i < len(holes) {
			return holes[i], fmt.Sprintf("%d bytes at offset %d", holes[i].Size, holes[i].Offset)
		}
		return client.Hole{Offset: -1}, "missing"
	}
	for i := range max(len(p.attrs[0].Holes), len(p.attrs[1].Holes)) {
		want, source := at(0, i)
		got, replica := at(1, i)
		if want.Offset != got.Offset || max(want.Size-got.Size, got.Size-want.Size) >= holeTolerance {
			check(p, "hole", "%s", source, replica)
			return
		}
	}
}

// addLink remembers a name of a file that has several on either side. It does so once for each side: the record is the
// side and a place whose first id is that side's. c.lock is held.
func (c *comparison) addLink(s *sides, p *pair) {
	for side := range 2 {
		name := place{p.path, s.number, [2]eggs.InodeID{p.attrs[side].ID, p.attrs[1-side].ID}}
		c.links.Add(strconv.Itoa(side) + name.encode())
	}
}

// checkLinks reports names that are one file on one side only. Link counts may differ, since the source's files may
// have names outside the tree.
func (c *comparison) checkLinks() {
	var first place
	var firstSide byte
	for record := range c.links.Sorted() {
		side, name := record[0], decodePlace(record[1:])
		switch {
		case side != firstSide || name.round != first.round || name.ids[0] != first.ids[0]:
			first, firstSide = name, side
		case name.ids[1] != first.ids[1]:
			d := Difference{
				Path: name.path, Property: "hard link",
				Source: fmt.Sprintf("the same file as %q", "/"+first.path), Replica: "another file",
			}
			if side == '1' {
				d.Source, d.Replica = d.Replica, d.Source
			}
			c.add(d)
		}
	}
}
