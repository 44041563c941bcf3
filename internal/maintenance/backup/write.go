package backup

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/klauspost/compress/zstd"

	"eggsfs/eggs"
	"eggsfs/wire"
)

const (
	magic    = "EGGSBAK1"
	endPairs = 1<<32 - 1 // in the place of a key's length

	maxKey   = 64 << 10  // bytes: keys hold names of 255
	maxValue = 64 << 20  // bytes: an entry of the log is smaller
	buffer   = 256 << 10 // bytes between the pairs and the compressor
)

// Header says which cluster a backup is of, and when it was taken.
type Header struct {
	Cluster  string    `json:"cluster"` // its id
	Taken    time.Time `json:"taken"`
	Software string    `json:"software"`
	Protocol uint32    `json:"protocol"` // the cluster's; a program that does not know it can't restore

	// Backups of earlier releases lack these. Neither is a secret.
	Key     string   `json:"key_id,omitempty"`       // id of the cluster key; "" if unknown
	Revoked []string `json:"revoked_keys,omitempty"` // ids of the revoked client and reader keys
}

// NewHeader returns the header for a cluster with these facts and keys.
func NewHeader(facts *wire.Facts, keys []*wire.KeyFact, taken time.Time) Header {
	h := Header{
		Cluster: eggs.ClusterID(facts.GetCluster()).String(), Taken: taken.UTC().Truncate(time.Second),
		Software: eggs.BuildVersion, Protocol: facts.GetProtocol(),
	}
	for _, k := range keys {
		if k.Revoked != 0 {
			h.Revoked = append(h.Revoked, keyID(k))
		}
	}
	return h
}

// Revokes reports whether the key was revoked when the backup was taken.
func (h *Header) Revokes(k *wire.KeyFact) bool { return slices.Contains(h.Revoked, keyID(k)) }

func keyID(k *wire.KeyFact) string { return fmt.Sprintf("%016x", k.Id) }

// Totals is what a backup holds.
type Totals struct {
	Groups int   `json:"groups"`
	Pairs  int64 `json:"records"`
	Bytes  int64 `json:"bytes"` // of keys and values
}

// Pairs passes each key and value of a group to put, in order.
type Pairs func(g eggs.GroupID, put func(k, v []byte) error) error

// WriteGroups writes a backup with the pairs of all groups. After an error the file is unusable.
func WriteGroups(to io.Writer, h Header, pairs Pairs) (Totals, error) {
	chunks, err := begin(to, h)
	if err != nil {
		return Totals{}, err
	}
	z, err := zstd.NewWriter(chunks, zstd.WithEncoderConcurrency(1))
	if err != nil {
		return Totals{}, failed(err)
	}
	w := &writer{to: bufio.NewWriterSize(z, buffer)}
	for g := range eggs.GroupID(eggs.Groups) {
		if err := w.group(g, pairs); err != nil {
			z.Close()
			return w.total, err
		}
	}
	for _, end := range []func() error{w.to.Flush, z.Close, chunks.Close} {
		if err := end(); err != nil {
			return w.total, failed(err)
		}
	}
	return w.total, nil
}

// begin writes what precedes the compressed part.
func begin(to io.Writer, h Header) (*chunkWriter, error) {
	head, err := json.Marshal(h)
	if err != nil {
		return nil, err
	}
	chunks := &chunkWriter{to: to}
	if _, err = io.WriteString(to, magic); err == nil {
		err = chunks.put(head)
	}
	if err != nil {
		return nil, failed(err)
	}
	return chunks, nil
}

// failed wraps an error of the file. That of a temporary file says enough.
func failed(err error) error {
	if e, ok := errors.AsType[*eggs.Error](err); ok {
		return e
	}
	return &eggs.Error{Op: "backup.Write", Kind: eggs.IO, Err: err}
}

// writer writes the part that is compressed.
type writer struct {
	to    *bufio.Writer // remembers its first error
	total Totals
}

func (w *writer) lengths(k, v uint32) {
	w.to.Write(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(w.to.AvailableBuffer(), k), v))
}

func (w *writer) group(g eggs.GroupID, each Pairs) error {
	pairs := int64(0)
	w.to.Write(binary.BigEndian.AppendUint32(nil, uint32(g)))
	err := each(g, func(k, v []byte) error {
		w.lengths(uint32(len(k)), uint32(len(v)))
		w.to.Write(k)
		if _, err := w.to.Write(v); err != nil {
			return failed(err)
		}
		w.total.Bytes += int64(len(k) + len(v))
		pairs++
		return nil
	})
	w.lengths(endPairs, uint32(pairs))
	w.total.Groups++
	w.total.Pairs += pairs
	return err
}
