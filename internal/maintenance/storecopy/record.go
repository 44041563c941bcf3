package storecopy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"eggsfs/client"
	"eggsfs/internal/maintenance/storecopy/manifest"
	"eggsfs/internal/maintenance/storecopy/objects"
	"eggsfs/internal/maintenance/treesync"
)

const (
	recordFormat  = 2
	recordKey     = "copy.json"
	spareKey      = "spare.json"
	exceptionsKey = "exceptions.txt"
	// maxRecordBytes bounds what is read of a foreign object. A record's only long fields are two paths.
	maxRecordBytes = 16 << 20
)

// Record is the state of a copy.
type Record struct {
	Format  int    `json:"format"`
	Job     string `json:"job"`
	Host    string `json:"host"`
	Cluster string `json:"cluster"` // "": the key may not ask
	Source  string `json:"source"`
	// Complete says that no run is changing tree/. A restore by the manifest does not depend on it.
	Complete   bool      `json:"complete"`
	Snapshot   *Snapshot `json:"snapshot,omitempty"` // the base: what a restore gives
	Manifest   string    `json:"manifest,omitempty"` // the sum of the base's index
	Files      int64     `json:"files"`              // that have objects
	Exceptions int64     `json:"exceptions"`
	Pending    *Pending  `json:"pending,omitempty"`
	Cleanup    *Cleanup  `json:"cleanup,omitempty"`
	Behind     *Behind   `json:"behind,omitempty"`
	Held       bool      `json:"held,omitempty"`   // held/ has objects
	Strays     bool      `json:"strays,omitempty"` // a superseded run or a failed upload may have left objects
	fromSpare  bool
}

// Behind says that the last run has failed to copy some content. Exceptions does not tell that: in format 1 it counts
// the names and attributes that the store could not have.
type Behind struct {
	Since  time.Time `json:"since"`            // the data time of the last complete run, or else of the first
	Always bool      `json:"always,omitempty"` // no run has copied all files
}

// AgesFrom returns the time from which the age of the copy counts. The record must have a Snapshot.
func (r *Record) AgesFrom() time.Time {
	if r.Behind != nil {
		return r.Behind.Since
	}
	return r.Snapshot.DataTime()
}

// setBase records the result of a run.
func (r *Record) setBase(s *Snapshot, sum string, totals manifest.Totals) {
	switch {
	case totals.Problems == 0:
		r.Behind = nil
	case r.Snapshot == nil:
		r.Behind = &Behind{Since: s.DataTime(), Always: true}
	case r.Behind == nil:
		r.Behind = &Behind{Since: r.Snapshot.DataTime()}
	}
	r.Snapshot, r.Manifest = s, sum
	r.Files, r.Exceptions = totals.Objects, totals.Problems
}

// Snapshot identifies a named snapshot of the source.
type Snapshot struct {
	Name string    `json:"name"`
	ID   string    `json:"id"` // of its directory
	Time time.Time `json:"time"`
	AsOf time.Time `json:"as_of,omitzero"` // the age of its data, if a mirror's replica makes that older
}

// DataTime returns the time of the data in the snapshot.
func (s *Snapshot) DataTime() time.Time { return cmp.Or(s.AsOf, s.Time) }

func snapshotOf(s client.NamedSnapshot) Snapshot {
	result := Snapshot{Name: s.Name, ID: s.Root.String(), Time: s.Time.Std().UTC()}
	if asOf := treesync.AsOf(s); asOf != s.Time {
		result.AsOf = asOf.Std().UTC()
	}
	return result
}

func (s *Snapshot) is(named client.NamedSnapshot) bool {
	return s != nil && s.Name == named.Name && s.ID == named.Root.String() && s.Time.Equal(named.Time.Std())
}

// Pending is a run before its commit.
type Pending struct {
	Snapshot
	Run        string        `json:"run,omitempty"` // a random id
	Resync     bool          `json:"resync,omitempty"`
	Checkpoint string        `json:"checkpoint,omitempty"` // the sum of a manifest that ends with the path Reached
	Reached    manifest.Text `json:"reached,omitempty"`
	Supersedes bool          `json:"supersedes,omitempty"` // a run that has failed, whose uploads it reuses
}

// Cleanup is a run after its commit.
type Cleanup struct {
	Run     string `json:"run"`
	Resync  bool   `json:"resync,omitempty"`
	Former  string `json:"former,omitempty"`  // the sum of the manifest that the run has replaced
	Deleted bool   `json:"deleted,omitempty"` // only the moves are left, which may reuse the deleted names
}

// Refusal is the error of a run that has a doubt, which an operator has to decide.
type Refusal string

func (r Refusal) Error() string { return string(r) }

func refuse(format string, a ...any) error { return Refusal(fmt.Sprintf(format, a...)) }

// readSmall returns nil for a missing object.
func readSmall(ctx context.Context, s objects.Store, key string) (text []byte, err error) {
	var readErr error
	err = s.Get(ctx, []objects.Object{{Key: key}}, func(_ int, r io.Reader) {
		text, readErr = io.ReadAll(io.LimitReader(r, maxRecordBytes))
	})
	return text, cmp.Or(err, readErr)
}

// ReadRecord returns the zero Record if the store has none.
func ReadRecord(ctx context.Context, s objects.Store) (r Record, err error) {
	text, err := readSmall(ctx, s, recordKey)
	if err != nil {
		return r, err
	}
	if !json.Valid(text) {
		spare, err := readSmall(ctx, s, spareKey)
		switch {
		case err != nil:
			return r, err
		case json.Valid(spare):
			text, r.fromSpare = spare, true
		case len(text) == 0:
			return r, nil
		}
	}
	err = json.Unmarshal(text, &r)
	if r.Format > recordFormat {
		return r, refuse("%s/%s has format %d, and this program reads up to %d: upgrade it",
			s, recordKey, r.Format, recordFormat)
	}
	needsSnapshot := r.Pending == nil || r.Manifest != ""
	lacksSnapshot := needsSnapshot && r.Snapshot == nil
	lacksManifest := r.Cleanup != nil && r.Manifest == ""
	if err != nil || r.Format < 1 || lacksSnapshot || lacksManifest {
		return r, refuse("%s/%s is damaged, or not of this program. Check DESTINATION; "+
			"to overwrite the copy, delete that object and run with --resync", s, recordKey)
	}
	return r, nil
}

// write stores the record twice, so that one object is whole at all times.
func (r *Record) write(ctx context.Context, s objects.Store) error {
	r.Format = recordFormat
	r.Complete = r.Pending == nil && r.Cleanup == nil
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s/%s: %w", s, recordKey, err)
	}
	text = append(text, '\n')
	keys := []string{spareKey, recordKey}
	if r.fromSpare {
		keys = []string{recordKey, spareKey}
	}
	for _, key := range keys {
		if err := s.Put(ctx, []objects.Upload{objects.Bytes(key, text)}); err != nil {
			return err
		}
	}
	r.fromSpare = false
	stored, err := readSmall(ctx, s, recordKey)
	if err == nil && !bytes.Equal(stored, text) {
		err = fmt.Errorf("%s/%s differs from what was just written", s, recordKey)
	}
	return err
}
