package spool

import (
	"bytes"
	"errors"
	"sort"

	"eggsfs/internal/model/share"
)

const (
	// fewChanges is up to how many separate changes a version is cheap with spans of 1 MiB.
	fewChanges = 8
	// maxMisses is after how many comparisons in a row that save little a version stops reading its base.
	maxMisses = 8
)

// seriesDetector finds out whether a file's versions change the same many places, as a file of time series does. Only
// then are the short spans of share.PlanSeries worth their requests.
type seriesDetector struct {
	enabled  bool
	detected bool
	last     ranges // the changes of the last version that had more than fewChanges
}

// ExpectVersions announces that the file is sent periodically, until the next Reset, Load or Replay.
func (f *File) ExpectVersions() { f.series.enabled = true }

// plan decides what a version of an overlay shares.
func (f *File) plan(w Writer) (*share.PiecePlan, error) {
	if !f.series.enabled || !f.over.sharesUnderlying(w.ID()) {
		return share.PlanPieces(w, f.over.pieces(w.ID()), f.size)
	}
	modified := f.over.modified()
	f.series.observe(modified)
	unchanged := f.over.piecesExcept(w.ID(), modified)
	if f.series.detected {
		return share.PlanSeries(w, unchanged, f.size)
	}
	return share.PlanPieces(w, unchanged, f.size)
}

// observe notes the changes of a version. The first ones are assumed to recur, which saves sending the file once more.
func (d *seriesDetector) observe(changed ranges) {
	if len(changed) <= fewChanges {
		return
	}
	recurring := 0
	for _, c := range changed {
		i := sort.Search(len(d.last), func(i int) bool { return d.last[i].to >= c.from })
		if i < len(d.last) && d.last[i].from <= c.to {
			recurring++
		}
	}
	d.detected = 2*recurring >= min(len(changed), len(d.last))
	d.last = changed
}

// modified is changed without the blocks that were overwritten with the same bytes. For one value, HDF5 writes 64 KiB
// or a whole chunk. Bytes that are not compared count as modified.
func (o *overlay) modified() (modified ranges) {
	misses := 0
	for _, c := range o.changed() {
		end := min(c.to, o.baseLen)
		for end-c.from > 2*blockSize && misses < maxMisses && len(o.punched) == 0 {
			n := min(end-c.from, mib)
			blocks, err := o.differences(c.from, n)
			if err != nil {
				return o.changed()
			}
			for _, off := range blocks {
				modified = modified.with(interval{off, off + blockSize})
			}
			misses++
			if 2*int64(len(blocks)) <= blocksIn(n) {
				misses = 0
			}
			c.from += blocksIn(n) * blockSize
		}
		if c.from < c.to {
			modified = modified.with(c)
		}
	}
	return modified
}

// differences returns the offsets of the blocks that differ from the base, among n bytes at off.
func (o *overlay) differences(off, n int64) (blocks []int64, err error) {
	ours, base := make([]byte, n), make([]byte, n)
	if err := errors.Join(o.read(ours, off), readFull(o.base, base, off)); err != nil {
		return nil, err
	}
	for from := int64(0); from < n; from += blockSize {
		if to := min(from+blockSize, n); !bytes.Equal(ours[from:to], base[from:to]) {
			blocks = append(blocks, off+from)
		}
	}
	return blocks, nil
}
