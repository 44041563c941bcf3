package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/eggs"
)

// settings are what S3 keeps of a bucket besides its objects. A bucket that a mount made has none.
type settings struct {
	ACL        json.RawMessage   `json:"acl,omitempty"` // auth.ACL
	Ownership  string            `json:"ownership,omitempty"`
	Policy     string            `json:"policy,omitempty"`
	Tags       map[string]string `json:"tags,omitzero"`
	CORS       string            `json:"cors,omitempty"`
	Website    string            `json:"website,omitempty"`
	Versioning []versioning      `json:"versioning,omitempty"` // oldest first; none: it was never switched on

	owner  string        // of the ACL
	policy *parsedPolicy // nil if Policy is empty or invalid
}

// Limits of settings.
const (
	settingsTries = 32       // concurrent changes of the same bucket
	settingsKept  = 4096     // parsed ones; most take some 100 bytes
	settingsMax   = 16 << 20 // bytes of a file, of which S3 allows some 100 KiB
)

// parsedSettings remembers settings by the inode of their file, whose content never changes.
type parsedSettings struct {
	mu sync.Mutex
	by map[eggs.InodeID]*settings
}

func (p *parsedSettings) get(file eggs.InodeID) *settings {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.by[file]
}

func (p *parsedSettings) put(file eggs.InodeID, s *settings) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.by == nil || len(p.by) >= settingsKept {
		p.by = make(map[eggs.InodeID]*settings)
	}
	p.by[file] = s
}

// settingsDir returns the directory that has the settings of all buckets. Kind NotExist.
func (g *Gateway) settingsDir(ctx context.Context) (eggs.InodeID, error) {
	dir, err := g.topDir(ctx)
	for _, name := range []string{hidden, "buckets"} {
		if err != nil {
			return 0, err
		}
		var e client.Entry
		e, err = g.c.Lookup(ctx, dir, name)
		dir = e.Target
	}
	return dir, err
}

// makeSettingsDir is settingsDir that makes it. On a mount only root has access to it, as to the accounts.
func (g *Gateway) makeSettingsDir(ctx context.Context) (eggs.InodeID, error) {
	top, err := g.topDir(ctx)
	if err != nil {
		return 0, err
	}
	return g.makeParent(ctx, top, place{dirs: []string{hidden, "buckets"}}, client.CreateOptions{Mode: 0o700})
}

// settingsFile looks up a file in the directory of the settings. Kind NotExist.
func (g *Gateway) settingsFile(ctx context.Context, dir eggs.InodeID, name string) (client.Entry, error) {
	e, err := g.c.Lookup(ctx, dir, name)
	// Whoever owns the top directory can put files of others there, but none like this.
	if err == nil && (e.Attr.UID != 0 || e.Attr.Mode&0o077 != 0) {
		g.log.Warn("settings of a bucket must belong to root, with mode 0600", "file", name)
		err = eggs.E("gateway.settings", eggs.Permission, "somebody else may have made the file")
	}
	return e, err
}

// hasSettingsFile reports whether a bucket has the file with a suffix.
func (g *Gateway) hasSettingsFile(ctx context.Context, bucket eggs.InodeID, suffix string) (bool, error) {
	dir, err := g.settingsDir(ctx)
	if err == nil {
		_, err = g.settingsFile(ctx, dir, bucket.String()+suffix)
	}
	return err == nil, unlessGone(err)
}

// settings returns what is set for a bucket, to be read only, and the file that says so; 0: there is none.
func (g *Gateway) settings(ctx context.Context, bucket eggs.InodeID) (*settings, eggs.InodeID, error) {
	dir, err := g.settingsDir(ctx)
	for range settingsTries {
		var e client.Entry
		if err == nil {
			e, err = g.settingsFile(ctx, dir, bucket.String())
		}
		if errors.Is(err, eggs.NotExist) {
			return &settings{}, 0, nil
		}
		if err != nil {
			return nil, 0, err
		}
		s := g.parsed.get(e.Attr.ID)
		if s != nil {
			return s, e.Target, nil
		}
		if s, err = g.readSettings(ctx, e.Attr.ID); err == nil {
			s.date(e.Time)
			g.parsed.put(e.Attr.ID, s)
			return s, e.Target, nil
		}
		if !errors.Is(err, eggs.NotExist) {
			return nil, 0, err
		}
		err = nil // it was replaced meanwhile
	}
	return nil, 0, eggs.E("gateway.settings", eggs.Busy, "the bucket's settings change all the time")
}

func (g *Gateway) readSettings(ctx context.Context, file eggs.InodeID) (*settings, error) {
	b, err := g.c.readSmall(ctx, file)
	if err != nil {
		return nil, err
	}
	s := &settings{}
	if err := json.Unmarshal(b, s); err != nil {
		return nil, &eggs.Error{Op: "gateway.settings", Inode: file, Kind: eggs.Corrupt, Err: err}
	}
	acl, err := auth.ParseACL(s.ACL)
	if err != nil {
		return nil, &eggs.Error{Op: "gateway.settings", Inode: file, Kind: eggs.Corrupt, Err: err}
	}
	s.owner = acl.Owner
	s.policy = parsePolicy(s.Policy)
	if s.validate() != nil { // an earlier release has turned ACLs off, and kept the grants
		s.ACL = privateACL(s.owner)
	}
	return s, nil
}

// privateACL returns the ACL that grants nothing to others.
func privateACL(owner string) []byte {
	text, _ := json.Marshal(auth.ACL{Owner: owner, Grantees: []auth.Grantee{ // strings cannot fail
		{Permission: auth.PermissionFullControl, Access: owner, Type: types.TypeCanonicalUser},
	}})
	return text
}

// validate returns an S3 error if settings contradict each other.
func (s *settings) validate() error {
	acl, err := auth.ParseACL(s.ACL)
	isOther := func(g auth.Grantee) bool { return g.Type == types.TypeGroup || g.Access != acl.Owner }
	if s.Ownership == string(types.ObjectOwnershipBucketOwnerEnforced) && slices.ContainsFunc(acl.Grantees, isOther) {
		return s3err.GetAPIError(s3err.ErrInvalidBucketAclWithObjectOwnership)
	}
	return err
}

// change changes the settings of a bucket. It returns an S3 error.
func (g *Gateway) change(ctx context.Context, name string, f func(s *settings)) error {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return err
	}
	return g.fail(g.changeSettings(ctx, bucket, f))
}

// changeSettings changes the settings of the bucket with this directory.
func (g *Gateway) changeSettings(ctx context.Context, bucket eggs.InodeID, f func(s *settings)) error {
	dir, err := g.makeSettingsDir(ctx)
	for try := 0; err == nil; try++ {
		var old *settings
		var file eggs.InodeID
		if old, file, err = g.settings(ctx, bucket); err != nil {
			return err
		}
		s := *old
		f(&s)
		if err := s.validate(); err != nil {
			return err
		}
		err = g.writeSettings(ctx, dir, bucket, &s, file)
		if kind := eggs.KindOf(err); kind != eggs.Exist && kind != eggs.Conflict || try == settingsTries {
			return err
		}
		err = nil // another gateway was faster
	}
	return err
}

// writeSettings writes settings in the place of those that were read from old. Kinds Exist and Conflict when others are
// there.
func (g *Gateway) writeSettings(ctx context.Context, dir, bucket eggs.InodeID, s *settings, old eggs.InodeID) error {
	b, err := json.Marshal(s)
	if err != nil {
		return &eggs.Error{Op: "gateway.settings", Inode: bucket, Kind: eggs.Invalid, Err: err}
	}
	o := client.CreateOptions{Mode: 0o600, IfAbsent: old == 0, Unregistered: true, Replaces: old}
	return g.c.writeSmall(ctx, dir, bucket.String(), o, b, nil)
}

// dropSettings removes the settings of a bucket that is gone.
func (g *Gateway) dropSettings(ctx context.Context, bucket eggs.InodeID) error {
	var err error
	for _, suffix := range []string{"", lifecycleSuffix, lockSuffix, ofUsersSuffix, userLeftSuffix} {
		err = errors.Join(err, dropSettingsFile(ctx, g, bucket.String()+suffix))
	}
	return err
}

// readSettingsFile returns the contents and attributes of a file in the directory of the settings. Kind NotExist.
func readSettingsFile(ctx context.Context, g *Gateway, name string) ([]byte, *client.Attr, error) {
	dir, err := g.settingsDir(ctx)
	if err != nil {
		return nil, nil, err
	}
	for range settingsTries {
		e, err := g.settingsFile(ctx, dir, name)
		if err != nil {
			return nil, nil, err
		}
		if text, err := g.c.readSmall(ctx, e.Attr.ID); !errors.Is(err, eggs.NotExist) { // otherwise it was replaced
			return text, e.Attr, err
		}
	}
	return nil, nil, eggs.E("gateway.settings", eggs.Busy, "the bucket's settings change all the time")
}

// writeSettingsFile replaces a file in the directory of the settings. x are its attributes.
func writeSettingsFile(ctx context.Context, g *Gateway, name string, text []byte, x map[string][]byte) error {
	dir, err := g.makeSettingsDir(ctx)
	if err != nil {
		return err
	}
	return g.c.writeSmall(ctx, dir, name, client.CreateOptions{Mode: 0o600, Unregistered: true}, text, x)
}

func dropSettingsFile(ctx context.Context, g *Gateway, name string) error {
	dir, err := g.settingsDir(ctx)
	if err == nil {
		err = g.c.Unlink(ctx, dir, name, 0)
	}
	if errors.Is(err, eggs.NotExist) {
		return nil
	}
	return err
}
