package manifest

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/maintenance/storecopy/objects"
)

const (
	version = 1
	// Dir is the prefix of the keys of all manifests.
	Dir = "manifest/"
	// maxTextBytes bounds the memory that an object can claim. The index of 500 million files fits.
	maxTextBytes = 128 << 20
	// partsPerCall is how many parts are transferred together, and so held in memory.
	partsPerCall = 64
)

// ErrDamaged is in the error for a manifest that is incomplete, has a wrong checksum, or breaks a rule of the format.
var ErrDamaged = errors.New("the manifest is damaged")

func damaged(s objects.Store, sum string, cause error) error {
	return fmt.Errorf("read %s/%s: %w: %w", s, Key(sum), ErrDamaged, cause)
}

// Key returns the key of an index or a part.
func Key(sum string) string { return Dir + sum + ".gz" }

// Totals count the entries of a part or a manifest.
type Totals struct {
	Entries  int64 `json:"entries"`
	Objects  int64 `json:"objects"`
	Bytes    int64 `json:"bytes"` // of the objects
	Problems int64 `json:"problems,omitempty"`
}

// Part is a run of entries.
type Part struct {
	Sum   string `json:"sum"`
	First Text   `json:"first"`
	Totals
}

// Parts are all parts of a manifest or some, in order.
type Parts []Part

type index struct {
	Version int   `json:"version"`
	Parts   Parts `json:"parts"`
}

// Open reads an index. The sum "" is a manifest without parts.
func Open(ctx context.Context, s objects.Store, sum string) (Parts, error) {
	if sum == "" {
		return nil, nil
	}
	packed, err := download(ctx, s, Parts{{Sum: sum}})
	if err != nil {
		return nil, err
	}
	var x index
	text, err := unpack(packed[0], sum)
	if err == nil {
		err = json.Unmarshal(text, &x)
	}
	switch {
	case x.Version > version:
		return nil, eggs.E("manifest.Open", eggs.Version, fmt.Sprintf(
			"%s/%s has version %d, and this program reads %d: upgrade it", s, Key(sum), x.Version, version))
	case err != nil:
		return nil, damaged(s, sum, err)
	case x.Version != version || len(x.Parts) == 0 || x.Parts[0].First != "":
		return nil, damaged(s, sum, errors.New("it is not the index of a tree"))
	}
	return x.Parts, nil
}

// download returns the objects of some parts, with nil for a missing one.
func download(ctx context.Context, s objects.Store, parts Parts) ([][]byte, error) {
	wanted := make([]objects.Object, len(parts))
	for i, p := range parts {
		if !isSum(p.Sum) {
			return nil, fmt.Errorf("read %s: %w: %q is not a SHA-256", s, ErrDamaged, p.Sum)
		}
		wanted[i].Key = Key(p.Sum)
	}
	packed, failures := make([][]byte, len(parts)), make([]error, len(parts))
	err := s.Get(ctx, wanted, func(i int, r io.Reader) {
		packed[i], failures[i] = io.ReadAll(io.LimitReader(r, maxTextBytes))
	})
	if err == nil {
		err = errors.Join(failures...)
	}
	return packed, err
}

func unpack(packed []byte, sum string) ([]byte, error) {
	if packed == nil {
		return nil, errors.New("the object is missing")
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(r, maxTextBytes))
	if found := sumOf(text); err == nil && found != sum {
		err = fmt.Errorf("its SHA-256 is %s", found)
	}
	return text, err
}

// Entries iterates over the entries of the parts. An error is the last item.
func (parts Parts) Entries(ctx context.Context, s objects.Store) iter.Seq2[*Entry, error] {
	return func(yield func(*Entry, error) bool) {
		for group := range slices.Chunk(parts, partsPerCall) {
			packed, err := download(ctx, s, group)
			if err != nil {
				yield(nil, err)
				return
			}
			for i, p := range group {
				entries, err := p.decode(packed[i])
				if err != nil {
					yield(nil, damaged(s, p.Sum, err))
					return
				}
				for _, e := range entries {
					if !yield(e, nil) {
						return
					}
				}
			}
		}
	}
}

// Branch iterates over the ancestors of a path, the path, and all below it. It reads only the parts that have them. The
// parts must be all of a manifest.
func (parts Parts) Branch(ctx context.Context, s objects.Store, path Text) iter.Seq2[*Entry, error] {
	ancestral := map[int]bool{0: true}
	for dir := path; dir != ""; dir, _ = Split(dir) {
		ancestral[parts.Find(dir)] = true
	}
	var needed Parts
	for i, p := range parts {
		if ancestral[i] || Within(p.First, path) {
			needed = append(needed, p)
		}
	}
	return func(yield func(*Entry, error) bool) {
		for e, err := range needed.Entries(ctx, s) {
			wanted := err != nil || Within(e.Path, path) || Within(path, e.Path)
			if wanted && !yield(e, err) {
				return
			}
		}
	}
}

func (p Part) decode(packed []byte) (entries []*Entry, err error) {
	text, err := unpack(packed, p.Sum)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(text) {
		e := &Entry{}
		if err := json.Unmarshal(line, e); err != nil {
			return nil, err
		}
		if err := e.check(); err != nil {
			return nil, fmt.Errorf("the entry %q: %w", e.Path, err)
		}
		entries = append(entries, e)
	}
	if len(entries) == 0 || int64(len(entries)) != p.Entries || entries[0].Path != p.First {
		return nil, errors.New("it is not the part that the index describes")
	}
	return entries, nil
}

// Totals sums the parts.
func (parts Parts) Totals() (t Totals) {
	for _, p := range parts {
		t = Totals{t.Entries + p.Entries, t.Objects + p.Objects, t.Bytes + p.Bytes, t.Problems + p.Problems}
	}
	return t
}

// Without returns the parts that are not among others.
func (parts Parts) Without(others Parts) Parts {
	drop := map[string]bool{}
	for _, p := range others {
		drop[p.Sum] = true
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p Part) bool { return drop[p.Sum] })
}

// Find returns the position of the part in which a path belongs. The parts must be all of a manifest.
func (parts Parts) Find(path Text) int {
	i, isFirst := slices.BinarySearchFunc(parts, path, func(p Part, path Text) int { return Compare(p.First, path) })
	if isFirst {
		return i
	}
	return i - 1
}
