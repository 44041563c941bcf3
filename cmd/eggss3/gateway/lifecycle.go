package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
)

// lifecycleSuffix follows the name of a bucket's settings in the name of its lifecycle configuration. That has a file
// of its own, because released gateways drop the fields that they do not know when they change the settings.
const lifecycleSuffix = ".lifecycle"

var errNoLifecycle = s3err.APIError{
	Code: "NoSuchLifecycleConfiguration", HTTPStatusCode: http.StatusNotFound,
	Description: "The bucket has no lifecycle configuration.",
}

// Lifecycles stores the lifecycle configurations of buckets. Its methods return S3 errors.
type Lifecycles struct{ g *Gateway }

// Lifecycles returns the lifecycle configurations of the gateway's buckets.
func (g *Gateway) Lifecycles() Lifecycles { return Lifecycles{g} }

// file returns the file with the configuration of a bucket. Kind NotExist.
func (l Lifecycles) file(ctx context.Context, bucket eggs.InodeID) (client.Entry, error) {
	dir, err := l.g.settingsDir(ctx)
	if err != nil {
		return client.Entry{}, err
	}
	return l.g.settingsFile(ctx, dir, bucket.String()+lifecycleSuffix)
}

// Get returns the configuration of a bucket as XML.
func (l Lifecycles) Get(ctx context.Context, name string) ([]byte, error) {
	bucket, err := l.g.bucket(ctx, name)
	if err != nil {
		return nil, err
	}
	text, err := readSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix)
	if errors.Is(err, eggs.NotExist) {
		return nil, errNoLifecycle
	}
	return text, l.g.fail(err)
}

// checkNoncurrent fails unless the directory of a versioned bucket retains noncurrent versions as long as the rules
// say, and no longer.
func (l Lifecycles) checkNoncurrent(ctx context.Context, bucket eggs.InodeID, c *lifecycle.Configuration) error {
	p, err := l.g.c.FreshPolicies(ctx, bucket)
	if err != nil {
		return l.g.fail(err)
	}
	for _, r := range c.Rules {
		n := r.ExpiresNoncurrent()
		if n == nil {
			continue
		}
		// The policy that does as the rule says counts the current version, too.
		keeps, want, fix := p.Snapshot, uint32(0), fmt.Sprintf("snapshot=%dd", n.Days)
		if n.Newer != nil {
			want = uint32(*n.Newer) + 1
			fix += fmt.Sprintf("+%d", want)
		}
		switch days := int64(keeps.KeepFor / lifecycle.Day); {
		case days < int64(n.Days) || keeps.KeepVersions < want:
		case p.Versions.Deletable, days == int64(n.Days) && keeps.KeepVersions <= max(want, 1):
			continue
		default:
			fix = "versions=deletable"
		}
		return s3err.APIError{
			Code: "InvalidBucketState", HTTPStatusCode: http.StatusConflict,
			Description: fmt.Sprintf("Lifecycle rule %q conflicts with the snapshot policy of the bucket's "+
				"directory, which retains old versions for %v. The operator of the cluster can change it: "+
				"eggs policy set DIR %s",
				r.ID, keeps.KeepFor, fix),
		}
	}
	return nil
}

// checkVersioning is checkNoncurrent for a bucket that is about to get versions.
func (l Lifecycles) checkVersioning(ctx context.Context, bucket eggs.InodeID) error {
	text, err := readSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix)
	if err != nil {
		return l.g.fail(unlessGone(err))
	}
	c, err := lifecycle.Parse(text)
	if err != nil {
		return err
	}
	return l.checkNoncurrent(ctx, bucket, c)
}

// Put replaces the configuration of a bucket.
func (l Lifecycles) Put(ctx context.Context, name string, c *lifecycle.Configuration) error {
	bucket, err := l.g.bucket(ctx, name)
	if err != nil {
		return err
	}
	text, err := c.Text()
	if err != nil {
		return l.g.fail(err)
	}
	if s, _, err := l.g.settings(ctx, bucket); err != nil {
		return l.g.fail(err)
	} else if s.versioningNow() != "" {
		if err := l.checkNoncurrent(ctx, bucket, c); err != nil {
			return err
		}
	}
	return l.g.fail(writeSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix, text))
}

// Delete removes the configuration of a bucket, if it has one.
func (l Lifecycles) Delete(ctx context.Context, name string) error {
	bucket, err := l.g.bucket(ctx, name)
	if err != nil {
		return err
	}
	return l.g.fail(dropSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix))
}
