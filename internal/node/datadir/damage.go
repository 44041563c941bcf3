package datadir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"eggsfs/eggs"
	"eggsfs/internal/client/health"
	"eggsfs/internal/display"
	"eggsfs/wire"
)

// Damage records that the node has ended because of its log or state. It would start again, and serve until it next
// reads the same place.
type Damage struct {
	Cause   string `json:"cause"`
	Corrupt bool   `json:"corrupt"` // the content was wrong; otherwise it was an I/O error, which may have passed
}

// RecordDamage stores a fatal error of the log or the state, if it shows damage that the next start may not find.
func (d *Dir) RecordDamage(cause error) error {
	corrupt := eggs.KindOf(cause) == eggs.Corrupt && !errors.Is(cause, fs.ErrNotExist)
	if !corrupt && !errors.Is(cause, syscall.EIO) {
		return nil
	}
	if _, err := os.Stat(identityPath(d.path)); err != nil { // this may be a bare mount point now
		return err
	}
	return d.Update(func(id *Identity) bool {
		if id.Damage == nil || !id.Damage.Corrupt {
			firstLine, _, _ := strings.Cut(display.ErrorText(cause), "\n")
			id.Damage = &Damage{Cause: firstLine, Corrupt: corrupt}
		}
		return true
	})
}

// RecheckDamage forgets a recorded I/O error if the log and all tables can be read.
func (d *Dir) RecheckDamage(ctx context.Context) error {
	damage := d.Identity().Damage
	if damage == nil || damage.Corrupt {
		return nil
	}
	state, err := os.ReadDir(filepath.Join(d.path, "state"))
	if err != nil {
		return err
	}
	names := []string{"raft.log"}
	for _, e := range state {
		if filepath.Ext(e.Name()) == ".sst" { // closing the store's lock file would release the lock
			names = append(names, filepath.Join("state", e.Name()))
		}
	}
	for _, name := range names {
		err := readThrough(ctx, filepath.Join(d.path, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // compactions remove tables
			return err
		}
	}
	return d.Update(func(id *Identity) bool {
		if id.Damage == damage {
			id.Damage = nil
		}
		return true
	})
}

func readThrough(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	defer context.AfterFunc(ctx, func() { f.Close() })()
	_, err = io.Copy(io.Discard, f)
	return err
}

// Problem reports the damage.
func (d *Damage) Problem(me string) *wire.Problem {
	doing := "the node exits whenever it reads that place: move its data directory away, and let it join as a new " +
		"node with the same disks (docs/runbook/log-damaged.md)"
	if !d.Corrupt {
		doing = "this ends if the node can read all its files after a start; otherwise " + doing
	}
	return &wire.Problem{
		Code: health.CodeStateDamaged, Subject: me, Doing: doing,
		What: fmt.Sprintf("the log or state of node %s is damaged: %s", me, d.Cause),
	}
}

// RecordCheck stores the findings of fsck, unless the directory has newer ones.
func (d *Dir) RecordCheck(r *wire.CheckRecord) error {
	return d.Update(func(id *Identity) bool {
		if r.Sequence < id.Check.GetSequence() {
			return false
		}
		id.Check = r
		return true
	})
}
