package controller

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/errkind"
)

const (
	recordFormat = 1
	recordSuffix = ".json"
	// maxRecordBytes is far above what the CSI specification allows in a request: 4 KiB of parameters.
	maxRecordBytes = 1 << 20
)

type state string

const (
	creating state = "creating"
	ready    state = "ready"
	deleting state = "deleting"
)

// record is the content of DIR/NAME.json.
type record struct {
	Format int   `json:"format"`
	State  state `json:"state"`
	request
	// Root is the volume's inode, from the state ready on. It tells the volume from another that has taken its path.
	Root eggs.InodeID `json:"root,omitempty"`

	id   string
	file eggs.InodeID // the version that was read or written; 0: none
}

// dnsLabel matches the names that a Secret, a key and a directory can all have.
var dnsLabel = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)

// idOf returns the id for the name in a request, which may be any text.
func idOf(name string) string {
	if dnsLabel.MatchString(name) {
		return name
	}
	sum := sha256.Sum256([]byte(name))
	return fmt.Sprintf("hash-%x", sum[:16])
}

// records is the directory of the volumes.
type records struct {
	client *client.Client
	dir    eggs.InodeID
}

// load returns the record of a volume, or nil.
func (rs records) load(ctx context.Context, id string) (*record, error) {
	if !dnsLabel.MatchString(id) {
		return nil, nil
	}
	e, err := rs.client.Lookup(ctx, rs.dir, id+recordSuffix)
	if errors.Is(err, eggs.NotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	var text []byte
	if !e.Target.IsDir() {
		f, err := rs.client.Open(ctx, e.Attr.ID)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if text, err = io.ReadAll(io.NewSectionReader(f, 0, min(f.Size(), maxRecordBytes))); err != nil {
			return nil, err
		}
	}
	r := &record{id: id, file: e.Target}
	err = json.Unmarshal(text, r)
	if err == nil && (r.Format != recordFormat || r.State != creating && r.State != ready && r.State != deleting) {
		err = fmt.Errorf("it has format %d and state %q", r.Format, r.State)
	}
	if err != nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s is not a record of format %d: %v",
			id+recordSuffix, recordFormat, err)
	}
	return r, nil
}

// loadReady returns the record and the root of a volume that may be used, or NOT_FOUND.
func (rs records) loadReady(ctx context.Context, id string) (*record, *client.Attr, error) {
	r, err := rs.load(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	if r == nil || r.State != ready {
		return nil, nil, status.Errorf(codes.NotFound, "the driver has no volume %q", id)
	}
	root, err := rs.root(ctx, r)
	if err == nil && root == nil {
		err = status.Errorf(codes.NotFound, "the volume %s was moved or removed outside Kubernetes", id)
	}
	return r, root, err
}

// root returns the root of a record's volume, or nil if nothing has its name.
func (rs records) root(ctx context.Context, r *record) (*client.Attr, error) {
	e, err := rs.client.Lookup(ctx, rs.dir, r.id)
	switch {
	case errors.Is(err, eggs.NotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case !e.Attr.IsVolume() || r.Root != 0 && r.Root != e.Attr.ID:
		return nil, status.Errorf(codes.FailedPrecondition,
			"%s in the driver's directory is not the volume that the driver has created: move it away", r.id)
	}
	return e.Attr, nil
}

// save writes a record with a state. It fails if another controller has changed the record since it was read.
func (rs records) save(ctx context.Context, r *record, s state) error {
	r.Format, r.State = recordFormat, s
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	w, err := rs.client.Create(ctx, rs.dir, r.id+recordSuffix, client.CreateOptions{
		Mode: 0o644, IfAbsent: r.file == 0, Replaces: r.file, Unregistered: true,
	})
	if err != nil {
		return err
	}
	defer w.Abort()
	if _, err := w.Write(append(text, '\n')); err != nil {
		return err
	}
	if _, err := w.Close(ctx); err != nil {
		return err
	}
	r.file = w.ID()
	return nil
}

func (rs records) remove(ctx context.Context, r *record) error {
	return errkind.IgnoreNotExist(rs.client.Unlink(ctx, rs.dir, r.id+recordSuffix, r.file))
}

// list returns the ids of all records.
func (rs records) list(ctx context.Context) (ids []string, err error) {
	for e, err := range client.Entries(ctx, rs.client, rs.dir) {
		if err != nil {
			return nil, err
		}
		if id, ok := strings.CutSuffix(e.Name, recordSuffix); ok {
			ids = append(ids, id)
		}
	}
	return ids, nil
}
