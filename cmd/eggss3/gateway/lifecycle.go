package gateway

import (
	"context"
	"errors"
	"net/http"

	"github.com/versity/versitygw/s3err"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
)

// lifecycleSuffix follows the name of a bucket's settings in the name of its lifecycle configuration. That has a file
// of its own, because a gateway drops the fields that it does not know when it changes the settings.
const lifecycleSuffix = ".lifecycle"

// transitionAttr is an attribute of that file: the TransitionMinimum. It is no part of the XML.
const transitionAttr = "user.s3.transition-minimum"

var errNoLifecycle = s3err.APIError{
	Code: "NoSuchLifecycleConfiguration", HTTPStatusCode: http.StatusNotFound,
	Description: "The bucket has no lifecycle configuration.",
}

// Lifecycles stores the lifecycle configurations of buckets. Its methods return S3 errors.
type Lifecycles struct {
	g        *Gateway
	enabling bool // rules are checked against the policy that keepVersions is about to set
}

// Lifecycles returns the lifecycle configurations of the gateway's buckets.
func (g *Gateway) Lifecycles() Lifecycles { return Lifecycles{g: g} }

// file returns the file with the configuration of a bucket. Kind NotExist.
func (l Lifecycles) file(ctx context.Context, bucket eggs.InodeID) (client.Entry, error) {
	dir, err := l.g.settingsDir(ctx)
	if err != nil {
		return client.Entry{}, err
	}
	return l.g.settingsFile(ctx, dir, bucket.String()+lifecycleSuffix)
}

// Get returns the configuration of a bucket as XML, and its TransitionMinimum, which is empty if an earlier release
// stored it.
func (l Lifecycles) Get(ctx context.Context, name string) (text []byte, transitionMinimum string, err error) {
	bucket, err := l.g.bucket(ctx, name)
	if err != nil {
		return nil, "", err
	}
	text, a, err := readSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix)
	if errors.Is(err, eggs.NotExist) {
		return nil, "", errNoLifecycle
	} else if err != nil {
		return nil, "", l.g.fail(err)
	}
	return text, string(a.Xattrs[transitionAttr]), nil
}

// checkVersioning is checkNoncurrent for a bucket that is about to get versions.
func (l Lifecycles) checkVersioning(ctx context.Context, name string, bucket eggs.InodeID) error {
	text, _, err := readSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix)
	if err != nil {
		return l.g.fail(unlessGone(err))
	}
	c, err := lifecycle.Parse(text)
	if err != nil {
		return err
	}
	return l.checkNoncurrent(ctx, name, bucket, c, policyDirs)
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
		if err := l.checkNoncurrent(ctx, name, bucket, c, policyDirs); err != nil {
			return err
		}
	}
	x := map[string][]byte{transitionAttr: []byte(c.TransitionMinimum)}
	return l.g.fail(writeSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix, text, x))
}

// Delete removes the configuration of a bucket, if it has one.
func (l Lifecycles) Delete(ctx context.Context, name string) error {
	bucket, err := l.g.bucket(ctx, name)
	if err != nil {
		return err
	}
	return l.g.fail(dropSettingsFile(ctx, l.g, bucket.String()+lifecycleSuffix))
}
