package manifest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/objects"
)

// check applies the rules that need no other entry.
func (e *Entry) check() error {
	if e.Path != "" {
		for name := range strings.SplitSeq(string(e.Path), "/") {
			if eggs.CheckName(name) != nil {
				return fmt.Errorf("%q is not a valid name", name)
			}
		}
	}
	switch {
	case e.Type() == 0 || e.Special() != (eggs.Special{}) && !e.Special().Valid():
		return fmt.Errorf("the mode %#o has no valid type", e.Mode)
	case e.Size < 0:
		return errors.New("its size is negative")
	case !e.HasObject():
		return nil
	case !isSum(e.SHA256):
		return errors.New("it has no checksum")
	case e.Place == Other:
		return nil
	case e.Place != Tree && e.Place != Next, !e.FitsTree():
		return fmt.Errorf("its object cannot be in the place %q", e.Place)
	}
	return nil
}

// Check reads what Branch yields, and fails unless that describes a tree. In particular no path occurs twice, or leads
// through a symlink. It calls visit for each entry.
func (parts Parts) Check(ctx context.Context, s objects.Store, path Text, visit func(*Entry)) error {
	var last *Entry
	for e, err := range parts.Branch(ctx, s, path) {
		if err != nil {
			return err
		}
		if !mayFollow(e, last) {
			return fmt.Errorf("read %s/%s: %w: the entry %q is out of order, or not in a directory",
				s, Dir, ErrDamaged, e.Path)
		}
		last = e
		visit(e)
	}
	return nil
}

// mayFollow relies on last being valid: all its ancestors are directories.
func mayFollow(e, last *Entry) bool {
	if last == nil {
		return e.Path == "" && e.IsDir()
	}
	dir, _ := Split(e.Path)
	isFirstChild := dir == last.Path && last.IsDir()
	inAncestor := dir == "" || Below(last.Path, dir)
	return Compare(last.Path, e.Path) < 0 && (isFirstChild || inAncestor)
}
