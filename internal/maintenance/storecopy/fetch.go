package storecopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"

	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
)

// isolate calls try for some items. One bad object can fail a whole call, so it then tries halves, down to the single
// items that it passes to failed. It returns an error if the store fails as a whole, or the objects may be intact.
func isolate[T any](ctx context.Context, o *Options, items []T, try func([]T) error, failed func(T, error)) error {
	if len(items) == 0 {
		return nil
	}
	failure := try(items)
	if failure == nil {
		return nil
	}
	if errors.Is(failure, objects.ErrArchived) || objects.IsInaccessible(failure) && !o.SkipDamaged {
		return failure
	}
	if _, err := readSmall(ctx, o.Store, recordKey); err != nil {
		return err
	}
	if len(items) == 1 {
		failed(items[0], failure)
		return nil
	}
	if err := isolate(ctx, o, items[:len(items)/2], try, failed); err != nil {
		return err
	}
	return isolate(ctx, o, items[len(items)/2:], try, failed)
}

// download is the content of an entry that is to be read from the store.
type download struct {
	entry *manifest.Entry
	keys  []string // where it may be
	// use must read to the end, where wrong content gives an error. It is then called again for the next key.
	use func(io.Reader) error

	key     string // the last one that was tried
	used    bool   // use has had the right content, or has failed by itself
	err     error  // of use, or else what is wrong with the first key
	readErr error  // what is wrong with key; nil if it is missing
	inDoubt bool   // the download of a key has failed, and its object may be intact
}

func discard(r io.Reader) error {
	_, err := io.Copy(io.Discard, r)
	return err
}

// fetch runs downloads, and sets their results. Its errors are those of isolate.
func (o *Options) fetch(ctx context.Context, all []*download) error {
	unused := func(d *download) bool { return !d.used }
	for attempt := 0; len(all) > 0; attempt++ {
		all = selected(all, func(d *download) bool { return !d.used && attempt < len(d.keys) })
		for _, d := range all {
			d.key, d.readErr = d.keys[attempt], nil
		}
		err := isolate(ctx, o, all, func(some []*download) error { return o.get(ctx, selected(some, unused)) },
			func(d *download, err error) {
				d.readErr = err
				if !d.used && !objects.ProvesLoss(err) {
					d.inDoubt = true
					d.err = fmt.Errorf("download the object %q, which may be intact: %w", d.key, err)
				}
			})
		if err != nil {
			return err
		}
		for _, d := range selected(all, unused) {
			cause := cmp.Or(d.readErr, errors.New("it is missing"))
			d.err = cmp.Or(d.err, fmt.Errorf("read the object %q: %w", d.key, cause))
		}
	}
	return ctx.Err()
}

func (o *Options) get(ctx context.Context, all []*download) error {
	wanted := make([]objects.Object, len(all))
	for i, d := range all {
		wanted[i] = objects.Object{Key: d.key, Size: d.entry.Size}
	}
	return o.Store.Get(ctx, wanted, func(i int, content io.Reader) {
		d := all[i]
		if d.used {
			return
		}
		r := &checkedReader{from: content, want: d.entry.Content, hash: sha256.New(), progress: o.Progress}
		err := d.use(r)
		d.readErr = r.err
		if r.err == nil {
			d.used, d.err = true, err
		}
	})
}

// checkedReader returns io.EOF only after the right content.
type checkedReader struct {
	from     io.Reader
	want     manifest.Content
	progress *Progress
	hash     hash.Hash
	size     int64
	err      error
}

func (r *checkedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.hash.Write(p[:n])
	r.size += int64(n)
	r.progress.Bytes.Add(int64(n))
	switch {
	case r.err != nil:
	case r.size > r.want.Size:
		r.err = fmt.Errorf("it is damaged: it has more than %d bytes", r.want.Size)
	case err != io.EOF:
		r.err = err
	case r.size < r.want.Size:
		r.err = fmt.Errorf("it is damaged: it has %d bytes instead of %d", r.size, r.want.Size)
	case hex.EncodeToString(r.hash.Sum(nil)) != r.want.SHA256:
		r.err = fmt.Errorf("it is damaged: its SHA-256 is %x instead of %s", r.hash.Sum(nil), r.want.SHA256)
	}
	return n, cmp.Or(r.err, err)
}
