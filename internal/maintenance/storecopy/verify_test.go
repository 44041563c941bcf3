package storecopy

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"

	"eggsfs/internal/maintenance/storecopy/objects"
)

// failingGets fails the downloads of one key.
type failingGets struct {
	objects.Store
	key string
}

func (f failingGets) Get(ctx context.Context, all []objects.Object, read func(int, io.Reader)) error {
	if slices.ContainsFunc(all, func(o objects.Object) bool { return o.Key == f.key }) {
		return errors.New("status code: 500")
	}
	return f.Store.Get(ctx, all, read)
}

// Every unknown failure of a download counted as damage. It neither proves damage, nor refutes an earlier proof.
func TestDamageNeedsProof(t *testing.T) {
	onSite(t, func(s *site) {
		s.put("x", "intact", "missing")
		s.copy()
		delete(s.store.Objects, "tree/missing")
		for _, key := range []string{"tree/intact", "tree/missing"} {
			report, err := Verify(s.Context(), Options{Store: failingGets{s.store, key}})
			listed := string(s.store.Objects[rejectedKey])
			if err != nil || report.InDoubt != 1 || listed != "tree/missing\n" {
				s.Errorf("while %s fails: %+v, %v, and %q is listed", key, report, err, listed)
			}
		}
	})
}
