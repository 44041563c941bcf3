package client

import (
	"context"

	"eggsfs/eggs"
	"eggsfs/internal/errkind"
	"eggsfs/internal/model/acl"
	"eggsfs/wire"
)

func grantsOf(a *Attr) acl.Grants {
	return acl.Grants{Mode: a.Mode, GID: a.GID, ACL: acl.Of(a.Xattrs, acl.Access)}
}

// limitAccess precedes the restore of a version over the file that has a name. It removes the rights that this file
// does not grant, so that the restore undoes no chmod(2). It returns the version with its new attributes.
func (c *Client) limitAccess(ctx context.Context, dir eggs.InodeID, v Version, as string) (Version, error) {
	e, err := c.direct.lookupName(ctx, dir, as)
	if err != nil || e.Target.Kind() != eggs.KindFile || v.Target.Kind() != eggs.KindFile {
		return v, errkind.IgnoreNotExist(err)
	}
	present, err := c.direct.stat(ctx, e.Target)
	if err != nil {
		return v, err
	}
	old := grantsOf(v.Attr)
	if old.Within(grantsOf(&present)) {
		return v, nil
	}
	mode, l := old.Intersect(grantsOf(&present))
	mode &= present.Mode | 0o777 // the set-id bits
	a := *v.Attr
	a.Mode, a.Xattrs = mode, acl.With(a.Xattrs, acl.Access, l)
	if v.Attr = &a; v.Shared { // its copy gets these attributes
		return v, nil
	}
	if err := c.FreezeLink(ctx, dir, v); err != nil {
		return v, err
	}
	var verbs []*wire.Verb
	if l != nil || old.ACL != nil {
		set := &wire.SetXattr{Id: uint64(v.Target), Name: acl.Access, Remove: l == nil}
		if l != nil {
			set.Value = l.Encode()
		}
		verbs = append(verbs, xattrVerb(set))
	}
	return v, c.apply(ctx, v.Target, append(verbs, setAttrVerb(setAttrOf(v.Target, SetAttr{Mode: &mode})))...)
}
