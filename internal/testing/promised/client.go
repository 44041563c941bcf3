package promised

import (
	"iter"
	"log/slog"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// The interfaces may neither gain nor lose a method, since programs also implement them.

type api interface {
	At(eggs.Time) client.API
	Close() error
	Create(ctx, id, string, client.CreateOptions) (client.Writer, error)
	Exchange(ctx, id, string, string) error
	Lookup(ctx, id, string) (client.Entry, error)
	Mkdir(ctx, id, string, client.CreateOptions) (client.Attr, error)
	Open(ctx, id) (client.Reader, error)
	Policies(ctx, id) (eggs.Policies, error)
	Prepare(id)
	Quotas(ctx, id) ([]client.Quota, error)
	ReadDir(ctx, id, uint64, int, bool) ([]client.Entry, id, bool, error)
	RemoveXattr(ctx, id, string) error
	Rename(ctx, id, string, id, string, bool) error
	Rmdir(ctx, id, string) error
	SetAttr(ctx, id, client.SetAttr) (client.Attr, error)
	SetPolicy(ctx, id, *wire.Policies, uint32) error
	SetXattr(ctx, id, string, []byte, bool, bool) error
	Stat(ctx, id) (client.Attr, error)
	StatFS(ctx) (client.StatFS, error)
	StatMany(ctx, []id) ([]client.Attr, error)
	Symlink(ctx, id, string, string, client.CreateOptions) (client.Attr, error)
	Unlink(ctx, id, string, id) error
	Walk(ctx, string) (client.Attr, error)
}

type reader interface {
	Close() error
	ReadAt([]byte, int64) (int, error)
	Size() int64
}

type writer interface {
	Abort()
	Attr() client.Attr
	Close(ctx) (id, error)
	ID() id
	ReadAt([]byte, int64) (int, error)
	Rename(string)
	SetAttr(client.SetAttr)
	SetXattrs(map[string][]byte)
	Size() int64
	Unreserve()
	Write([]byte) (int, error)
}

type locker interface {
	CheckLocks(ctx, id) error
	SetLocks(ctx, id, string, client.LockKind, []client.LockRange) (*client.LockConflict, error)
	SharesLocks() bool
	TestLock(ctx, id, string, client.LockKind, client.LockRange) (*client.LockConflict, error)
}

type groups interface {
	Contains(uint32) bool
}

var (
	_, _ = client.API(api(nil)), api(client.API(nil))
	_, _ = client.Reader(reader(nil)), reader(client.Reader(nil))
	_, _ = client.Writer(writer(nil)), writer(client.Writer(nil))
	_, _ = client.Locker(locker(nil)), locker(client.Locker(nil))
	_, _ = client.Groups(groups(nil)), groups(client.Groups(nil))
)

func _() {
	is[func(ctx, client.Config) (*client.Client, error)](client.Open)
	is[func(ctx, client.DirReader, id) iter.Seq2[client.Entry, error]](client.Entries)
	is[client.DirReader](client.API(nil))
	is[client.API](new(client.Client))
	is[client.Locker](new(client.Client))
	is[client.Writer](client.FileWriter(nil))
	is[client.LockKind](client.Flock, client.Fcntl)
	is[time.Duration](client.NoTimeout)
	is[uint32](client.TagSnapshot, client.TagSpan, client.TagStripe)
	is[uint32](client.TagInline, client.TagFiles, client.TagVersions)
}

func _(x *client.Client) {
	is[func() id](x.Root)
	is[func(ctx, id, string, []client.Part, client.JoinOptions) (client.Attr, error)](x.Join)
	is[func(client.NamedSnapshot) client.API](x.InSnapshot)
	is[func(ctx, id, string) ([]client.Version, error)](x.Versions)
	is[func(ctx, id, client.Version, string, bool) error](x.Undelete)
	is[func(ctx) (*client.ClusterStatus, error)](x.ClusterStatus)
	is[func(ctx, client.NamedSnapshot, bool) error](x.HoldSnapshot)
	is[func(ctx, id, ...client.SnapshotPeriod) error](x.ScheduleSnapshots)
	is[func(ctx, ...id) ([]client.SnapshotSchedule, error)](x.SnapshotSchedules)
	is[func(ctx, id, string, client.CreateOptions) (client.FileWriter, error)](x.CreateFile)
	is[func(ctx, id, string, id, string) (client.Attr, error)](x.Link)
	is[func(ctx, string, string, string) (client.KeyInfo, error)](x.MakeKey)
	is[func(ctx, id, *wire.Policies, uint32) (eggs.Policies, error)](x.PreviewPolicy)
}

func _(x *client.Config) {
	is[*[]string](&x.Addrs)
	is[*string](&x.KeyFile, &x.BlockTLS, &x.MountPoint)
	is[**slog.Logger](&x.Logger)
	is[*time.Duration](&x.Timeout)
	is[*wire.Network](&x.Network)
	is[*bool](&x.Lease, &x.LeaseOnDemand, &x.WriteBehind, &x.NoAtime)
	is[*int64](&x.StreamMemory)
}

func _(x *client.CreateOptions) {
	is[*uint32](&x.Mode, &x.UID, &x.GID, &x.Umask)
	is[*eggs.Time](&x.Mtime, &x.FreeSince, &x.Origin)
	is[*bool](&x.Exclusive, &x.NoInherit, &x.IfAbsent, &x.Unregistered, &x.KeepOpen)
	is[*client.Groups](&x.Groups)
	is[*id](&x.Replaces, &x.Beside)
	is[*client.Writer](&x.Continues)
	is[**client.Charge](&x.Charge)
	is[*eggs.ObjectLock](&x.ObjectLock)
	is[*int](&x.MaxSpan)
	is[*eggs.Special](&x.Special)
}

func _(x *client.Attr) {
	is[*id](&x.ID, &x.Owner, &x.First, &x.LastOwner, &x.Anchor)
	is[*uint32](&x.Mode, &x.UID, &x.GID)
	is[*int64](&x.Size, &x.Retained)
	is[*eggs.Time](&x.Mtime, &x.Atime, &x.Ctime, &x.LastTime)
	is[*string](&x.Symlink)
	is[*client.Lineage](&x.Lineage)
	is[*map[string][]byte](&x.Xattrs)
	is[*[]client.Hole](&x.Holes)
	is[**wire.Policies](&x.Policies)
	is[*bool](&x.Transient, &x.Removed, &x.Released, &x.Unfinished, &x.Linking)
	is[*eggs.Usage](&x.Usage)
	is[*eggs.Special](&x.Special)
	is[*uint64](&x.Links)
	is[*client.Freeze](&x.Frozen)
	is[*client.VolumeAttr](&x.VolumeAttr)
	is[func() uint64](x.Ino)
}

func _(x *client.VolumeAttr) {
	is[*id](&x.Volume)
	is[*int64](&x.Stored)
	is[*bool](&x.Replica)
}

func _(x *client.Hole) {
	is[*int64](&x.Offset, &x.Size)
}

func _(x *client.Lineage) {
	is[*id](&x.Emptied, &x.Rewritten, &x.LocalLocks)
}

func _(x *client.Freeze) {
	is[*id](&x.Source)
	is[*eggs.Time](&x.Since)
	is[*bool](&x.Rewritten)
}

func _(x *client.Entry) {
	is[*string](&x.Name)
	is[*id](&x.Target, &x.Anchor)
	is[*eggs.Time](&x.Time, &x.Origin)
	is[*uint64](&x.Cursor)
	is[**client.Attr](&x.Attr)
	is[*eggs.ObjectLock](&x.ObjectLock)
	is[*bool](&x.Erased)
}

func _(x *client.SetAttr) {
	is[**uint32](&x.Mode, &x.UID, &x.GID)
	is[**eggs.Time](&x.Mtime, &x.Atime)
	is[*bool](&x.MtimeNow, &x.AtimeNow)
}

func _(x *client.StatFS) {
	is[*int64](&x.Capacity, &x.Free, &x.Unsafe)
	is[*float64](&x.Expansion)
	is[func() int64](x.Available)
}

func _(x *client.Quota) {
	is[*id](&x.Dir)
	is[*int64](&x.MaxBytes, &x.MaxFiles, &x.MaxStored, &x.Stored)
	is[*eggs.Usage](&x.Used)
}

func _(x *client.Version) {
	is[*string](&x.Name)
	is[*id](&x.Target, &x.Anchor)
	is[*eggs.Time](&x.From, &x.To, &x.Until)
	is[*bool](&x.Owned, &x.Last, &x.Shared, &x.Erased)
	is[**client.Attr](&x.Attr)
	is[*eggs.ObjectLock](&x.ObjectLock)
	is[**wire.Actor](&x.Actor)
}

func _(x *client.ClusterStatus) {
	is[*eggs.ClusterID](&x.Cluster)
	is[*[]*wire.NodeStatus](&x.Nodes)
	is[**wire.Routes](&x.Routes)
	is[*[]eggs.NodeID](&x.Silent)
	is[*[]*wire.Problem](&x.Problems, &x.Warnings)
	is[*string](&x.Health)
	is[**wire.Safety](&x.Safety)
	is[*[]string](&x.Notes)
	is[*eggs.SpanPolicy](&x.Spans)
}

func _(x *client.NamedSnapshot) {
	is[*id](&x.Root, &x.Volume)
	is[*string](&x.Name, &x.Key, &x.Period)
	is[*uint64](&x.Epoch)
	is[*eggs.Time](&x.Time, &x.Expires, &x.AsOf)
	is[*bool](&x.Held, &x.MidRound)
}

func _(x *client.SnapshotOptions) {
	is[*time.Duration](&x.ExpireAfter)
}

func _(x *client.SnapshotSchedule) {
	is[*id](&x.Root)
	is[*[]client.SnapshotPeriod](&x.Periods)
	is[*bool](&x.Suspended)
	is[*string](&x.Path)
}

func _(x *client.SnapshotPeriod) {
	is[*string](&x.Name)
	is[*int](&x.Keep)
	is[*eggs.Time](&x.Last, &x.Due)
}

func _(x *client.LockRange) {
	is[*uint64](&x.Start, &x.End)
	is[*bool](&x.Write, &x.HasUID)
	is[*uint32](&x.PID, &x.UID)
}

func _(x *client.LockConflict) {
	is[*client.LockRange](&x.LockRange)
	is[*client.ClientID](&x.Client)
	is[*string](&x.Host)
	is[*bool](&x.Widened)
}

func _(x *client.Part) {
	is[*string](&x.Name)
	is[*id](&x.ID)
	is[*int64](&x.Size)
}

func _(x *client.JoinOptions) {
	is[*client.CreateOptions](&x.CreateOptions)
	is[*func(id id) map[string][]byte](&x.Xattrs)
}
