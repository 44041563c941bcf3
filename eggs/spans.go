package eggs

import (
	"fmt"
	"math"
	"time"
)

// Time is nanoseconds since 1970, UTC. The times that a group stores are the group's, which only move forward: each
// entry of the log has max(the leader's clock, the last time + 1 ns).
type Time int64

// TimeOf converts from the standard library's time. Times before 1677 and after 2262 become the first and the last
// Time.
func TimeOf(t time.Time) Time {
	const second = int64(time.Second)
	switch s := t.Unix(); {
	case s <= math.MinInt64/second:
		return math.MinInt64
	case s >= math.MaxInt64/second:
		return math.MaxInt64
	}
	return Time(t.UnixNano())
}

// Std converts to the standard library's time.
func (t Time) Std() time.Time { return time.Unix(0, int64(t)) }

// String prints RFC 3339 with nanoseconds, in UTC.
func (t Time) String() string { return t.Std().UTC().Format(time.RFC3339Nano) }

// Parity is how a span is cut: D data blocks and P parity blocks, any D of
// which give the span. (1,P) is P+1 copies. (0,0) means the bytes are inline.
type Parity struct{ D, P uint8 }

// Blocks returns D+P.
func (p Parity) Blocks() int { return int(p.D) + int(p.P) }

// Inline reports whether the bytes live in the shard.
func (p Parity) Inline() bool { return p.D == 0 }

// String prints "4+2" or "inline".
func (p Parity) String() string {
	if p.Inline() {
		return "inline"
	}
	return fmt.Sprintf("%d+%d", p.D, p.P)
}

// Limits of spans. A span's blocks are held in memory by the writer.
const (
	MaxParity    = 16        // D and P each: the bound of what one write waits for
	MaxSpan      = 128 << 20 // bytes of one span: twice this is a writer's buffer
	MaxInline    = 64 << 10  // bytes of one inline span: it travels in the Raft log
	MaxStripes   = 64        // stripes of one span
	CellAlign    = 4096      // bytes; a cell is a multiple of a page
	PageSize     = 4096      // bytes covered by one page checksum of a block
	MaxBlock     = MaxSpan   // bytes of one block, as D may be 1
	MaxSpanBatch = 1024      // spans of one answer
)

// Storage classes of disks. A policy asks for one; Any takes what there is.
const (
	ClassAny   uint8 = 0
	ClassHDD   uint8 = 1
	ClassFlash uint8 = 2
)

// SnapshotPolicy says how long deleted and replaced content is kept. Content is deleted when it is older than KeepFor
// and there are at least KeepVersions newer versions of the name. A zero field keeps nothing.
type SnapshotPolicy struct {
	KeepFor      time.Duration
	KeepVersions uint32
}

// Until returns until when KeepFor keeps a version that was replaced or removed at ended. Beyond 2262, the last year
// of a Time, that is forever.
func (p SnapshotPolicy) Until(ended Time) Time {
	if Time(p.KeepFor) > math.MaxInt64-ended {
		return math.MaxInt64
	}
	return ended + Time(p.KeepFor)
}

// Counts reports whether KeepVersions keeps a version that has so many newer ones.
func (p SnapshotPolicy) Counts(newer int) bool { return newer < int(p.KeepVersions) }

// SpanClass is one step of a SpanPolicy.
type SpanClass struct {
	MaxSize int64 // spans of up to this many bytes
	Parity  Parity
	Class   uint8 // storage class
}

// SpanPolicy gives the parity and the storage class of spans by their size, in increasing MaxSize. The last MaxSize
// is that of the greatest span.
type SpanPolicy []SpanClass

// StripePolicy says how a span is cut into stripes, so that a reader gets its first bytes early.
type StripePolicy struct{ CellSize uint32 }

// InlinePolicy: files of up to this many bytes live in the shard.
type InlinePolicy struct{ MaxSize uint32 }

// FilesPolicy says whether mounts let programs modify existing files.
type FilesPolicy struct {
	Changeable bool // change them as on a local disk; each change is a new version
}

// VersionsPolicy says what clients may do to the versions that snapshots retain. Only operators can set it.
type VersionsPolicy struct {
	Deletable bool // delete single versions, and release object locks that are not in compliance mode
}

// Of the versions of a file that changes have replaced, some are kept as snapshots.
const (
	// ThinAfter is how long each of them stays at least. Mounts rely on it: a program continues reading the version
	// that it opened, or began to change, and the mount sees within this time that there is a newer one.
	// While disk space is short, the versions of a file that changes rapidly stay only 15 seconds.
	ThinAfter = 10 * time.Minute
	// ThinTo is the interval per which one is kept after that. A database may commit a hundred times a second.
	ThinTo = time.Minute
)

// Usage is how much there is in a directory and below it. It counts current names only, not deleted and replaced
// content. It is about a second late for each level of directories below.
type Usage struct {
	Files       int64 // and symlinks
	Directories int64
	Bytes       int64 // of files' contents, not of what they take on disks
}

// Policies is the set in force for a directory, each tag taken from the
// nearest ancestor that has it.
type Policies struct {
	Snapshot SnapshotPolicy
	Span     SpanPolicy
	Stripe   StripePolicy
	Inline   InlinePolicy
	Files    FilesPolicy
	Versions VersionsPolicy
}

// DefaultPolicies returns the policies of a cluster whose root has none, by the number of its failure domains and
// disks. One node uses different disks. With 14 domains, large spans are (10,4). DefaultSpans also takes into
// account how the disks are distributed, and is what clusters use.
func DefaultPolicies(domains, disks int) Policies {
	p := Policies{
		Snapshot: SnapshotPolicy{KeepFor: 24 * time.Hour},
		Stripe:   StripePolicy{CellSize: 1 << 20},
		Inline:   InlinePolicy{MaxSize: 16 << 10},
	}
	small, large := Parity{1, 2}, Parity{4, 2}
	switch {
	case domains >= 14:
		large = Parity{10, 4}
	case disks >= 6:
	case disks >= 3:
		large = Parity{2, 1}
		small = Parity{1, 1}
	case disks == 2:
		small, large = Parity{1, 1}, Parity{1, 1}
	default:
		small, large = Parity{1, 0}, Parity{1, 0}
	}
	p.Span = SpanPolicy{{MaxSize: 128 << 10, Parity: small}, {MaxSize: 32 << 20, Parity: large}}
	return p
}
