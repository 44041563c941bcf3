package promised

import (
	"time"

	"eggsfs/eggs"
	"eggsfs/wire"
)

func _() {
	is[eggs.Kind](
		eggs.Other, eggs.NotExist, eggs.Exist, eggs.NotDir, eggs.IsDir, eggs.NotEmpty, eggs.NameTooLong,
		eggs.Invalid, eggs.ReadOnly, eggs.CrossDir, eggs.Loop, eggs.NoSpace, eggs.TooLarge, eggs.Permission,
		eggs.Conflict, eggs.Locked, eggs.Expired, eggs.NotLeader, eggs.Unavailable, eggs.Timeout,
		eggs.Indeterminate, eggs.Corrupt, eggs.BadSession, eggs.BadDisk, eggs.Version, eggs.WrongCluster,
		eggs.Stale, eggs.Busy, eggs.Unsupported, eggs.Canceled, eggs.IO, eggs.InUse, eggs.Quota, eggs.Evicted,
	)
	is[error](eggs.NotExist, new(eggs.Error))
	is[func(error) eggs.Kind](eggs.KindOf)
	is[func(string) error](eggs.CheckSnapshotName)
	is[func(time.Time) eggs.Time](eggs.TimeOf)
	is[func(eggs.Time) time.Time](eggs.Time.Std)
	is[*string](&eggs.BuildVersion)
	is[id](eggs.Root)
	is[func(id) bool](id.IsDir)
	is[func(id) eggs.InodeKind](id.Kind)
	is[eggs.InodeKind](eggs.KindDirectory, eggs.KindFile, eggs.KindSymlink)
	is[uint64](uint64(eggs.BlockID(0)), uint64(eggs.ClusterID(0)), uint64(eggs.DiskID(0)), uint64(eggs.NodeID(0)))
	is[[]eggs.SpanClass](eggs.SpanPolicy(nil))
	is[wire.Network](wire.Machine)
}

func _(x *eggs.Error) {
	is[*string](&x.Op, &x.Name)
	is[*id](&x.Inode)
	is[*eggs.Kind](&x.Kind)
	is[*error](&x.Err)
	is[*eggs.NodeID](&x.Node)
	is[*[]eggs.DiskID](&x.Disks)
}

func _(x *eggs.Usage) {
	is[*int64](&x.Files, &x.Directories, &x.Bytes)
}

func _(x *eggs.Special) {
	is[*uint32](&x.Type, &x.Device)
}

func _(x *eggs.ObjectLock) {
	is[*eggs.Time](&x.Until)
	is[*bool](&x.Compliance, &x.LegalHold)
}

func _(x *eggs.HardLink) {
	is[*uint64](&x.Number)
	is[*bool](&x.Shared)
	is[*id](&x.Partner)
}

func _(x *eggs.Policies) {
	is[*eggs.SnapshotPolicy](&x.Snapshot)
	is[*eggs.SpanPolicy](&x.Span)
	is[*eggs.StripePolicy](&x.Stripe)
	is[*eggs.InlinePolicy](&x.Inline)
	is[*eggs.FilesPolicy](&x.Files)
	is[*eggs.VersionsPolicy](&x.Versions)
}

func _(x *eggs.SnapshotPolicy) {
	is[*time.Duration](&x.KeepFor)
	is[*uint32](&x.KeepVersions)
}

func _(x *eggs.SpanClass) {
	is[*int64](&x.MaxSize)
	is[*eggs.Parity](&x.Parity)
	is[*uint8](&x.Class)
}

func _(x *eggs.Parity) {
	is[*uint8](&x.D, &x.P)
}

func _(x *eggs.StripePolicy) {
	is[*uint32](&x.CellSize)
}

func _(x *eggs.InlinePolicy) {
	is[*uint32](&x.MaxSize)
}

func _(x *eggs.FilesPolicy) {
	is[*bool](&x.Changeable)
}

func _(x *eggs.VersionsPolicy) {
	is[*bool](&x.Deletable)
}

// Messages keep their fields by the rules of package wire. Only these types need to keep their names.

func _(x *wire.Policies) {
	is[**wire.SnapshotPolicy](&x.Snapshot)
	is[**wire.SpanPolicy](&x.Span)
	is[**wire.StripePolicy](&x.Stripe)
	is[**wire.InlinePolicy](&x.Inline)
	is[**wire.QuotaPolicy](&x.Quota)
	is[**wire.FilesPolicy](&x.Files)
	is[**wire.VersionsPolicy](&x.Versions)
	is[**wire.StoredPolicy](&x.Stored)
	is[**wire.HistoryPolicy](&x.History)
	is[**wire.ShardsPolicy](&x.Shards)
}
