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
	"eggsfs/internal/maintenance/mirror/transfer"
	"eggsfs/internal/maintenance/treesync"
	"eggsfs/internal/model/fileattr"
	"eggsfs/internal/model/share"
)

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
	tag := a.Policies.GetFiles()
	if tag == nil && !a.IsVolume() {
		return inherited
	}
	return filesValue(tag.GetChangeable())
}

func filesValue(changeable bool) string {
	if changeable {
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

// compareHoles reports the first hole that differs. Of a file with more than it can record, each side may have chosen
// other ones.
func (p *pair) compareHoles() {
	if len(p.attrs[0].Holes) == fileattr.MaxHoles && len(p.attrs[1].Holes) > 0 {
		return
	}
	both := [2][]share.Range{transfer.RecordedHoles(p.attrs[0]), transfer.RecordedHoles(p.attrs[1])}
	at := func(side, i int) (share.Range, string) {
		if holes := both[side]; i < len(holes) {
			return holes[i], fmt.Sprintf("%d bytes at offset %d", holes[i].Size, holes[i].Offset)
		}
		return share.Range{Offset: -1}, "missing"
	}
	for i := range max(len(both[0]), len(both[1])) {
		want, source := at(0, i)
		got, replica := at(1, i)
		if want.Offset != got.Offset || max(want.Size-got.Size, got.Size-want.Size) >= transfer.MinHole {
			check(p, "hole", "%s", source, replica)
			return
		}
	}
}
