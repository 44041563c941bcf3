package client

import (
	"context"
	"errors"
	"fmt"

	"eggsfs/eggs"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/client/rpc"
	"eggsfs/wire"
)

// This file has the checks and fallbacks for clusters of older protocols.

// protocol returns the cluster's protocol according to the cluster map, which may lag behind.
func (c *Client) protocol() uint32 { return c.rpc.Map().Protocol }

// errOldProtocol is returned by operations that need a newer protocol than some node supports.
var errOldProtocol = eggs.E("", eggs.Unsupported, "a node of the cluster is too old for this: upgrade all of them")

// SharesSpans reports whether all nodes are known to support files that share spans.
func (c *Client) SharesSpans() bool { return c.protocol() >= wire.SharingVersion }

// SupportsLinks implements Linker.
func (c *Client) SupportsLinks() bool { return c.protocol() >= wire.LinksVersion }

// placesLinks reports whether anchors are known to have the places of their links.
func (c *Client) placesLinks() bool { return c.protocol() >= wire.LinkPlacesVersion }

// shortensLinks reports whether AddLink is known to accept a file without an anchor.
func (c *Client) shortensLinks() bool { return c.protocol() >= wire.ShortLinksVersion }

// storesActors reports whether the cluster records who has ended a name.
func (c *Client) storesActors() bool { return c.protocol() >= wire.ActorVersion }

// keepsCheckpoints reports whether files under construction are known to outlast their writers on request.
func (c *Client) keepsCheckpoints() bool { return c.protocol() >= wire.WritebackVersion }

// coversOpenFiles reports whether shards repair files under construction, and keep a checkpoint after its archiving.
func (c *Client) coversOpenFiles() bool { return c.protocol() >= wire.OpenFilesVersion }

// renamesTouch reports whether renames are known to advance the ctime of files.
func (c *Client) renamesTouch() bool { return c.protocol() >= wire.RenameCtimeVersion }

// checkLinksVersion fails with Kind Version while a node is too old for hard links.
func (c *Client) checkLinksVersion(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.LinksVersion, "uses protocol %d, and hard links need %d")
}

// CheckACLs fails with Kind Version while a node is too old for ACLs.
func (c *Client) CheckACLs(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.VolumesVersion, "uses protocol %d, and ACLs need %d")
}

// CheckVolumes fails with Kind Version while a node is too old for volumes.
func (c *Client) CheckVolumes(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.VolumesVersion, "uses protocol %d, and volumes need %d")
}

// checkStoredVersion fails with Kind Version while a node is too old for the limit stored on a directory.
func (c *Client) checkStoredVersion(ctx context.Context, dir eggs.InodeID) error {
	if a, err := c.Stat(ctx, dir); err != nil || a.IsVolume() {
		return err
	}
	return c.checkProtocol(ctx, wire.RetainedVersion,
		"uses protocol %d, and the limit stored needs %d unless the directory is the root of a volume")
}

// checkNewerTags fails with Kind Version while a node is too old for the tag history or shards, if p has it.
func (c *Client) checkNewerTags(ctx context.Context, p *wire.Policies) error {
	switch {
	case p.GetShards() != nil:
		return c.checkProtocol(ctx, wire.HomesVersion, "uses protocol %d, and the policy shards needs %d")
	case p.GetHistory() != nil:
		return c.checkProtocol(ctx, wire.BudgetVersion, "uses protocol %d, and the policy history needs %d")
	}
	return nil
}

// CheckSnapshots fails with Kind Version while a node is too old for named snapshots.
func (c *Client) CheckSnapshots(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.SnapshotsVersion, "uses protocol %d, and named snapshots need %d")
}

// CheckMirrors fails with Kind Version while a node is too old for mirrors.
func (c *Client) CheckMirrors(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.MirrorsVersion, "uses protocol %d, and mirrors need %d")
}

// checkProtocol fails with Kind Version below a protocol. cause formats the cluster's protocol, and the needed one.
func (c *Client) checkProtocol(ctx context.Context, needed uint32, cause string) error {
	if c.protocol() >= needed {
		return nil
	}
	facts, err := c.facts(ctx)
	if v := facts.GetProtocol(); err == nil && v < needed {
		err = eggs.E("", eggs.Version, fmt.Sprintf("the cluster "+cause+": upgrade all nodes first", v, needed))
	}
	return err
}

// CheckObjectLocks fails with Kind Version while a node is too old for object locks and the deletion of versions.
func (c *Client) CheckObjectLocks(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.ObjectLockVersion,
		"speaks protocol %d, and object locks and the deletion of versions need %d")
}

// checkFilesVersion fails with Kind Version while shards may be led by nodes that ignore the tag files.
func (c *Client) checkFilesVersion(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.ChangeableVersion,
		"speaks protocol %d, and files can be made changeable from %d on")
}

// checkSafetyVersion fails with Kind Version while shards do not count unsafe files.
func (c *Client) checkSafetyVersion(ctx context.Context) error {
	return c.checkProtocol(ctx, wire.SafetyVersion,
		"uses protocol %d, and files are counted from %d on")
}

// checkLeaseVersion fails with Kind Version for a node that grants no leases.
func checkLeaseVersion(peer *wire.Hello) error {
	if peer.GetMaxVersion() < wire.LeaseVersion {
		return eggs.E("client.WatchRecalls", eggs.Version, "the node leases no directories yet")
	}
	return nil
}

// checkRotationVersion fails with Kind Version if the key of a cluster cannot be rotated while its nodes run.
func checkRotationVersion(protocol uint32) error {
	if protocol < wire.KeyRolesVersion {
		return eggs.E("", eggs.Version, fmt.Sprintf("the cluster speaks protocol %d, and its key can be replaced "+
			"from %d on: upgrade all nodes first", protocol, wire.KeyRolesVersion))
	}
	return nil
}

// recordsKeySigners reports whether the coordinator records which cluster key has signed a key with a role.
func recordsKeySigners(protocol uint32) bool { return protocol >= wire.KeySignersVersion }

// defaultsByDisks is Client.defaults for older nodes, which do not report the totals of disks and failure domains.
func defaultsByDisks(routes *wire.Routes) eggs.Policies {
	domains := make(map[string]bool)
	disks := 0
	for _, d := range routes.Disks {
		if d.Capacity > 0 || d.Writable {
			disks++
			domains[d.Domain] = true
		}
	}
	return eggs.DefaultPolicies(len(domains), disks)
}

// joinsAcrossDirs reports whether one request may link files in several directories. The reply of an older leader
// describes only one.
func (c *Client) joinsAcrossDirs() bool { return c.protocol() >= wire.SmallFilesVersion }

// hasRegistrations reports whether the cluster has registrations. Without them an exclusive name is reserved in a
// session, and shards know neither AssumesFree, KeepReserved nor Archive.
func (c *Client) hasRegistrations() bool { return c.registrations.Supported() }

// reservingSession returns registration.Target.Session: nil, except for an exclusive name without registrations.
func (f *transientFile) reservingSession(ctx context.Context, to registration.Target) (*rpc.Session, error) {
	switch {
	case !to.Exclusive || f.c.hasRegistrations():
		return nil, nil
	case to.Dir.Shard() == f.shard:
		return f.session(), nil
	}
	return f.c.rpc.Session(ctx, to.Dir.Shard().Group())
}

// nextSession returns the session for the file's next request. A new writer that shares a name which is reserved in a
// session uses that one, since the shard refuses the name to all others.
func (f *transientFile) nextSession(ctx context.Context) (*rpc.Session, error) {
	f.mu.Lock()
	c, first := f.claim, f.sess == nil
	f.mu.Unlock()
	if first && c != nil && c.Session != nil && !c.Session.Dead() {
		return c.Session, nil
	}
	return f.c.rpc.Session(ctx, f.shard.Group())
}

// archiveTries bounds the retries of archiveByRelink while other clients change the name.
const archiveTries = 4

// archiveByRelink is archive for older nodes: it links the file and unlinks it again, in one atomic request. Quotas
// and reservations can refuse that.
func (f *transientFile) archiveByRelink(ctx context.Context) error {
	for try := 1; ; try++ {
		now, err := f.c.direct.lookupName(ctx, f.dir, f.name)
		if err != nil && !errors.Is(err, eggs.NotExist) {
			return err
		}
		if now.Target != 0 && !f.content.adopts { // an earlier version ignores LinkFile.replaces
			return eggs.E("", eggs.Unsupported, "the cluster is of an earlier version")
		}
		_, err = f.request(ctx, func() []*wire.Verb { return f.relinkVerbs(now) })
		changed := errors.Is(err, eggs.Conflict) || errors.Is(err, eggs.Exist)
		if !changed || try == archiveTries {
			return err
		}
	}
}

// relinkVerbs link the unfinished file in place of the name's current target, and restore that. mu is held.
func (f *transientFile) relinkVerbs(now Entry) []*wire.Verb {
	verbs := f.unfinishedVerbs(&wire.LinkFile{IfAbsent: now.Target == 0, Replaces: uint64(now.Target)})
	if now.Target == 0 {
		verbs = append(verbs, unlinkVerb(f.dir, f.name, f.id))
		// LinkFile has ended the reservation of the name, which another writer may still need.
		if v := f.c.registrations.Renewal(f.dir, f.name, f.claim); v != nil {
			verbs = append(verbs, v)
		}
		return verbs
	}
	return append(verbs, &wire.Verb{Verb: &wire.Verb_Undelete{Undelete: &wire.Undelete{
		Dir: uint64(f.dir), Name: f.name, Time: int64(now.Time), Target: uint64(now.Target), To: f.name, Replace: true,
	}}})
}
