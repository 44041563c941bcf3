// Package private gives the programs of this repository the methods of a client that are not part of the public API.
// Every release freezes the exported methods of client.Client; these can change at any time.
package private

import (
	"context"
	"io"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/readqueue"
	"eggsfs/internal/client/registration"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/model/fileattr"
	"eggsfs/wire"
)

// Methods are the private methods of a client.
type Methods interface {
	// AnticipateOpen is Client.Anticipate with the context that Open will get. Canceling it does not end the fetch.
	AnticipateOpen(ctx context.Context, id eggs.InodeID) (unread func())
	// OpenNoAtime implements the function of that name. It returns a client.Reader.
	OpenNoAtime(ctx context.Context, id eggs.InodeID) (io.Closer, error)
	// ChangeXattr is Client.SetXattr or Client.RemoveXattr, with the condition of the change. It ignores change.Id.
	ChangeXattr(ctx context.Context, id eggs.InodeID, change *wire.SetXattr) error
	// ReadQueue returns the queue that records the client's reads. It is nil if there is none.
	ReadQueue() *readqueue.Queue
	// Successor returns the version that has inherited a file's attributes, or 0. sealed: the coordinator is linking
	// the file or its next version. It bypasses the cache.
	Successor(ctx context.Context, id eggs.InodeID) (next eggs.InodeID, sealed bool, err error)
	// HasReaderKey reports whether the client has a key that can change nothing.
	HasReaderKey() bool
	// UploadIdle returns for how long none of the client's uploads has made progress.
	UploadIdle() time.Duration
	// WritesToHardDisks reports whether large files in a directory go to hard disks. They then share
	// Config.StreamMemory, and get larger blocks if fewer are written at a time.
	WritesToHardDisks(ctx context.Context, dir eggs.InodeID) (bool, error)
	// OthersMayWrite reports whether other clients may be creating files in a directory in which this one has just
	// looked a name up. It sends no request.
	OthersMayWrite(dir eggs.InodeID) bool
	// PinName returns how long a kernel may cache a name that leads to the directory target. Other clients' changes of
	// the name wait for that. It sends no request, and returns 0 unless the name is leased.
	PinName(dir eggs.InodeID, name string, target eggs.InodeID) time.Duration
	// PinnedName returns the target of a name's last PinName, and how long a kernel may still cache that, or 0.
	PinnedName(dir eggs.InodeID, name string) (target eggs.InodeID, left time.Duration)
	// PinPermissions is PinName for the permissions of a directory.
	PinPermissions(shown Permissions) time.Duration
	// LeaseTrees caches small directories and those below them, up to about so many names. It may leave out any.
	LeaseTrees(ctx context.Context, dirs []eggs.InodeID, names int)
	// OnLoss sets the function that is told of each change that write-behind loses, before a Sync reports that. It
	// must not block.
	OnLoss(tell func(backlog.Loss))
	// WriteLeases returns the table that has the client's write leases. It is nil while the cluster has none, and for
	// a key that may not write.
	WriteLeases() *registration.Table
}

// Permissions are those of a directory, as in a client.Attr.
type Permissions struct {
	Dir            eggs.InodeID
	Mode, UID, GID uint32
	Xattrs         map[string][]byte
}

// Maintenance are the private methods that only a *client.Client has, and no view.
type Maintenance interface {
	// ProbeBlock reads the last page of a block. Kinds: NotExist and Corrupt if the block is bad.
	ProbeBlock(ctx context.Context, cert *wire.Certificate) error
	// ActorKeys returns the names of the keys whose actors the client may see. It fails if the cluster stores none.
	ActorKeys(ctx context.Context) (map[uint64]string, error)
	// ArchiveAbandoned copies a silent mount's checkpoint to an unfinished version. If its name can have no
	// version, it reports false for as long as a deleted file would be retained. It needs the cluster key.
	ArchiveAbandoned(ctx context.Context, f *wire.TransientFile, now eggs.Time) (done bool, err error)
	// Budgets returns those of a directory and of the directories above it in its volume, nearest first. It includes
	// removed budgets that have erased something. The directory may be removed too.
	Budgets(ctx context.Context, dir eggs.InodeID) ([]history.Budget, error)
	// Cookie returns what gives the cluster key access to a file under construction.
	Cookie(id eggs.InodeID) []byte
	// DefaultPolicies returns those of a root that has no tags.
	DefaultPolicies() eggs.Policies
	// Versions returns the tree in which to list and restore old versions. The Own of those is a *client.Version.
	Versions() undelete.ClusterTree
}

// ErrContentLost is the error of a Save that has stored its new bytes, while earlier ones are lost.
var ErrContentLost error = eggs.E("", eggs.IO, "a part of what was written is lost: too few of its blocks are left")

// MaintenanceOf returns these methods of a *client.Client.
func MaintenanceOf(c Client) Maintenance { return c.methods().(Maintenance) }

// Client is a type that embeds a Handle: a *client.Client, and so every wrapper that embeds one.
type Client interface {
	methods() Methods
}

// Of returns the private methods of a client.
func Of(c Client) Methods { return c.methods() }

// Handle implements Client. It must export no field or method, because client.Client would export it too.
type Handle struct{ m Methods }

// NewHandle returns the handle for which Of returns m.
func NewHandle(m Methods) Handle { return Handle{m} }

func (h Handle) methods() Methods { return h.m }

// Link is the private part of a client.Succession. Attr is client.Attr.
type Link[Attr any] struct {
	// Lease is the write lease under which the file is linked, or nil. The writer takes ownership of it.
	Lease *wire.LinkLease
	// Base is the replaced version as last seen. The link takes over later changes of its mode, owner and extended
	// attributes.
	Base Attr
	// KeepsReads makes the link take over the last recorded read of Base, too.
	KeepsReads bool
	// Interim, Continues and Truncates are those of wire.LinkFile.
	Interim, Continues, Truncates bool
	// FirstOfOpen is the value of fileattr.Open; 0: the new version itself.
	FirstOfOpen eggs.InodeID
	// Partial is the value of fileattr.Partial.
	Partial fileattr.PartialVersion
	// IsLog gives the version the attribute fileattr.Log.
	IsLog bool
	// Inherits is set by Succeed, unless the file is new, or another file than Base is replaced.
	Inherits bool
}
