package blockio

import (
	"errors"

	"eggsfs/eggs"
)

// PutFailures are the failed writes of one attempt at a span.
type PutFailures struct {
	Bad     []eggs.DiskID // they failed or stalled
	Refused []eggs.DiskID // those of Bad that answered with an error
	Broken  []eggs.DiskID // those of Refused that answered with Kind BadDisk
	Busy    []eggs.DiskID // they are overloaded, and may get the span again
	Err     error         // nil: all blocks were written
}

// Add records the failed write to a disk.
func (f *PutFailures) Add(d eggs.DiskID, err error) {
	if IsBusy(err) {
		f.Busy = append(f.Busy, d)
	} else {
		f.Bad = append(f.Bad, d)
	}
	if !Transient(err) {
		f.Refused = append(f.Refused, d)
	}
	if eggs.KindOf(err) == eggs.BadDisk {
		f.Broken = append(f.Broken, d)
	}
	f.Err = errors.Join(f.Err, err)
}

// Final returns the error of the last attempt: Kind BadDisk, or Timeout if the disks were only busy.
func (f *PutFailures) Final(op string) error {
	if len(f.Bad) == 0 {
		return &eggs.Error{Op: op, Kind: eggs.Timeout, Disks: f.Busy, Err: errors.New(f.Err.Error())}
	}
	return &eggs.Error{Op: op, Kind: eggs.BadDisk, Disks: f.Bad, Err: errors.New(f.Err.Error())}
}
