package mirror

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strconv"
	"strings"

	"eggsfs/eggs"
)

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

// linkPolicy is the result of treesync.FilesTags.OfLink.
type linkPolicy struct {
	stub       eggs.InodeID
	changeable bool
}

func (p *pair) readLinkPolicies(ctx context.Context, s *sides) (err error) {
	for _, a := range p.attrs {
		if a == nil || a.ID.Kind() != eggs.KindFile || a.Links < 2 {
			return nil
		}
	}
	for side := 0; side < 2 && err == nil; side++ {
		l := &p.links[side]
		l.stub, l.changeable, err = s.tags[side].OfLink(ctx, p.dirs[side], path.Base(p.path))
	}
	return err
}

// addLinkPolicy remembers a name once for each side. The record is a place with the source's id and that side's stub,
// whose path begins with the side and its tag. So the oldest name of a file comes first. c.lock is held.
func (c *comparison) addLinkPolicy(p *pair) {
	for side, l := range p.links {
		if l.stub != 0 {
			text := fmt.Sprintf("%d %s %s", side, filesValue(l.changeable), p.path)
			c.linkPolicies.Add(place{text, 0, [2]eggs.InodeID{p.attrs[0].ID, l.stub}}.encode())
		}
	}
}

// checkLinkPolicies reports the files with several names that are changeable on one side only.
func (c *comparison) checkLinkPolicies() {
	var file place
	var tags [2]string
	finish := func() {
		if tags[0] != tags[1] {
			c.add(Difference{Path: file.path, Property: "files policy", Source: tags[0], Replica: tags[1]})
		}
		tags = [2]string{}
	}
	for record := range c.linkPolicies.Sorted() {
		name := decodePlace(record)
		side := name.path[0] - '0'
		var tag string
		tag, name.path, _ = strings.Cut(name.path[2:], " ")
		if name.ids[0] != file.ids[0] {
			finish()
			file = name
		}
		tags[side] = cmp.Or(tags[side], tag)
	}
	finish()
}
