package membership

import (
	"fmt"
	"slices"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// AmbiguousError is the error for a name that matches several nodes or disks.
type AmbiguousError struct{ error }

// FindNode finds a node by its id, the beginning of its id, its address, or its host name with or without the domain.
// Of several at one address it returns the newest.
func (v *View) FindNode(name string) (*wire.NodeFact, error) {
	var found []*wire.NodeFact
	for _, n := range v.Facts.Nodes {
		host := v.Host(n.Id)
		short, _, _ := strings.Cut(host, ".")
		named := n.Address == name || host != "" && (strings.EqualFold(host, name) || strings.EqualFold(short, name))
		if strings.HasPrefix(eggs.NodeID(n.Id).String(), name) || named && !n.Removed {
			found = append(found, n)
		}
	}
	if len(found) > 1 && found[0].Address == name {
		slices.SortFunc(found, func(a, b *wire.NodeFact) int { return int((b.Joined - a.Joined) >> 32) })
		found = found[:1]
	}
	switch len(found) {
	case 0:
		return nil, &eggs.Error{Op: "eggs node", Name: name, Kind: eggs.NotExist}
	case 1:
		return found[0], nil
	}
	var ids []string
	for _, n := range found {
		ids = append(ids, eggs.NodeID(n.Id).String()+" at "+n.Address)
	}
	return nil, AmbiguousError{
		fmt.Errorf("%s is ambiguous; give one of the ids %s", display.Quote(name), strings.Join(ids, ", ")),
	}
}

// FindDisk finds a disk by its id or the beginning of its id.
func (v *View) FindDisk(name string) (*wire.DiskFact, error) {
	var found []*wire.DiskFact
	for _, d := range v.Facts.Disks {
		if strings.HasPrefix(eggs.DiskID(d.Id).String(), name) {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return nil, &eggs.Error{Op: "eggs disk", Name: name, Kind: eggs.NotExist}
	case 1:
		return found[0], nil
	}
	return nil, AmbiguousError{fmt.Errorf("%s: %d disks begin so; give more of the id", name, len(found))}
}
