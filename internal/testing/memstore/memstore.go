// Package memstore is an object store in memory, with the worst habits that objects.Store allows: a write truncates
// first, a move is a copy and a deletion, and a key cannot be both an object and a directory.
package memstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"eggsfs/internal/maintenance/storecopy/objects"
)

// ErrKilled is the error of all changes after KillAfter.
var ErrKilled = errors.New("the run was killed")

// Store implements objects.Store, for one goroutine at a time.
type Store struct {
	Objects  map[string][]byte
	Uploaded []string               // the keys of all uploads
	NoMD5    bool                   // Stat knows only sizes
	Fault    func(key string) error // fails the change of an object; may be nil
}

// New returns an empty store.
func New() *Store { return &Store{Objects: map[string][]byte{}} }

// KillAfter lets n changes succeed. The next one stops halfway, and all others do nothing, until Fault is cleared.
func (s *Store) KillAfter(n int) {
	s.Fault = func(string) error {
		n--
		switch {
		case n >= 0:
			return nil
		case n == -1:
			return fmt.Errorf("halfway: %w", ErrKilled)
		}
		return ErrKilled
	}
}

func (s *Store) String() string { return "memory:" }

func (s *Store) fault(key string) error {
	if s.Fault == nil {
		return nil
	}
	return s.Fault(key)
}

func (s *Store) write(key string, content []byte) error {
	for other := range s.Objects {
		if strings.HasPrefix(other, key+"/") || strings.HasPrefix(key, other+"/") {
			return fmt.Errorf("write %q: %q is in the way: %w", key, other, objects.BadName(key))
		}
	}
	err := s.fault(key)
	if err == nil {
		s.Objects[key] = content
	} else if err != ErrKilled {
		s.Objects[key] = content[:len(content)/2]
	}
	return err
}

// Put implements objects.Store.
func (s *Store) Put(_ context.Context, uploads []objects.Upload) (all error) {
	for _, u := range uploads {
		var content bytes.Buffer
		err := u.Write(&content)
		if err == nil {
			s.Uploaded = append(s.Uploaded, u.Key)
			err = s.write(u.Key, content.Bytes())
		}
		all = errors.Join(all, err)
	}
	return all
}

// Get implements objects.Store.
func (s *Store) Get(_ context.Context, wanted []objects.Object, read func(int, io.Reader)) error {
	for i, o := range wanted {
		if content, ok := s.Objects[o.Key]; ok {
			read(i, bytes.NewReader(content))
		}
	}
	return nil
}

// Stat implements objects.Store.
func (s *Store) Stat(_ context.Context, keys []string) (map[string]objects.Info, error) {
	found := map[string]objects.Info{}
	for _, key := range keys {
		if content, ok := s.Objects[key]; ok {
			info := objects.Info{Size: int64(len(content))}
			if !s.NoMD5 {
				info.MD5 = fmt.Sprintf("%x", md5.Sum(content))
			}
			found[key] = info
		}
	}
	return found, nil
}

// Keys returns the sorted keys that have a prefix.
func (s *Store) Keys(prefix string) []string {
	all := slices.Sorted(maps.Keys(s.Objects))
	return slices.DeleteFunc(all, func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

// List implements objects.Store.
func (s *Store) List(_ context.Context, dir string, visit func(string) error) error {
	for _, key := range s.Keys(dir) {
		if err := visit(key); err != nil {
			return err
		}
	}
	return nil
}

// Copy implements objects.Store.
func (s *Store) Copy(_ context.Context, from, to string) error {
	content, ok := s.Objects[from]
	if !ok {
		return fmt.Errorf("copy %q: it does not exist", from)
	}
	return s.write(to, content)
}

// CopyAll implements objects.Store.
func (s *Store) CopyAll(_ context.Context, from, to string, names []string) (first error) {
	for _, name := range names {
		if content, ok := s.Objects[from+name]; ok {
			first = cmp.Or(first, s.write(to+name, content))
		}
	}
	return first
}

// Move implements objects.Store.
func (s *Store) Move(ctx context.Context, from, to string, names []string) (all error) {
	for _, name := range names {
		if content, ok := s.Objects[from+name]; ok {
			err := s.write(to+name, content)
			if err == nil {
				err = s.Delete(ctx, []string{from + name})
			}
			all = errors.Join(all, err)
		}
	}
	return all
}

// Delete implements objects.Store.
func (s *Store) Delete(_ context.Context, keys []string) error {
	for _, key := range keys {
		if err := s.fault(key); err != nil {
			return err
		}
		delete(s.Objects, key)
	}
	return nil
}

// Prune implements objects.Store. A directory ends with its last object.
func (*Store) Prune(context.Context, string) error { return nil }
