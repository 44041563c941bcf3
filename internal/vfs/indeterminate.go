package vfs

import "eggsfs/eggs"

// doubt is a version of a changeable file whose publish had an unknown outcome.
type doubt struct {
	id   eggs.InodeID
	size int64
}

// doubted notes that nobody knows whether the writer's file was published. io is held.
func (d *draft) doubted() {
	if d.writer != nil {
		d.doubts = append(d.doubts, doubt{d.writer.ID(), d.body.Size()})
	}
}

// settleDoubts finds out whether one of the versions in doubt was published after all. Then only what came later is to
// be appended. io is held.
func (d *draft) settleDoubts() (landed bool, err error) {
	for _, x := range d.doubts {
		a, err := d.fs.client.Stat(d.fs.ctx, x.id)
		if eggs.KindOf(err) == eggs.NotExist || err == nil && a.Transient {
			continue
		}
		if err != nil {
			return false, err
		}
		d.doubts, d.change.from = nil, x.size
		d.setFirst(nodeOf(&a))
		d.setVersion(x.id)
		return true, nil
	}
	return false, nil
}
