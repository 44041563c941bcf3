// Package target creates the entries of a manifest in a directory of this machine, or of a cluster. It follows no
// symlink below that directory, and knows nothing of the store.
package target

import (
	"context"
	"errors"
	"io"
	"strings"

	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/maintenance/storecopy/manifest"
)

// Target is the directory of a restore. It is private from Begin until its own FinishDir, which is the last call. Has,
// Create and Link may be called concurrently. So may Mkdir and FinishDir, for directories of one depth.
type Target interface {
	// Begin creates the directory, or takes an empty one, and puts the directory marker into it. If that is there
	// already, an earlier restore is resumed.
	Begin(ctx context.Context, marker string) (resumed bool, err error)
	// Mkdir prepares a directory, also the root, for its entries.
	Mkdir(ctx context.Context, e *manifest.Entry) error
	// Has reports whether an earlier Create of the entry has succeeded.
	Has(ctx context.Context, e *manifest.Entry) bool
	// Create creates anything but a directory. A file gets its name only after content has ended with io.EOF.
	Create(ctx context.Context, e *manifest.Entry, content io.Reader) error
	// Link gives the file of one entry the path of another, and in a cluster its own tags.
	Link(ctx context.Context, from, to *manifest.Entry) error
	// FinishDir sets the attributes of a directory that is complete. For the root it removes the marker.
	FinishDir(ctx context.Context, e *manifest.Entry) error
}

// Difference is the error for something that the target does not take of one entry. The restore can go on.
type Difference string

func (d Difference) Error() string { return string(d) }

// combine returns the first error that is no Difference, or else all as one.
func combine(all ...error) error {
	var texts []string
	for _, err := range all {
		if d, ok := errors.AsType[Difference](err); ok {
			texts = append(texts, string(d))
		} else if err != nil {
			return err
		}
	}
	if texts == nil {
		return nil
	}
	return Difference(strings.Join(texts, "; "))
}

var errNotEmpty = errors.New("the directory is not empty, and has no interrupted restore of this copy")

// pieceBytes is the unit in which content is written, and in which zeros become holes.
const pieceBytes = 64 << 10

// fill copies content of about that size to its end.
func fill(w fsnode.Filler, content io.Reader, size int64) error {
	buffer := make([]byte, min(size, pieceBytes-1)+1)
	for {
		n, readErr := 0, error(nil)
		for n < len(buffer) && readErr == nil { // io.ReadFull would hide an error that comes with the last bytes
			var more int
			more, readErr = content.Read(buffer[n:])
			n += more
		}
		var err error
		switch {
		case readErr != nil && readErr != io.EOF:
			return readErr
		case n == pieceBytes && fsnode.IsZeros(buffer):
			err = w.WriteZeros(pieceBytes)
		case n > 0:
			_, err = w.Write(buffer[:n])
		}
		if err != nil || readErr != nil {
			return err
		}
	}
}
