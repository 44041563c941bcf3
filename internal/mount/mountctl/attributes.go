package mountctl

import (
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/backlog"
	"eggsfs/internal/client/health"
)

// The attributes of a directory. For names outside its own four namespaces, the kernel requires the right to read or
// write the inode. Values are JSON. Commands and mounts of different releases exchange them, so fields can only be
// added.
//
// A mount without these attributes answers ENOTSUP. One that has none for a directory answers ENODATA: in an export
// for NFS, a named snapshot, or a past time. Directories below .snapshot/TIME do have their history.
const (
	Prefix     = "eggsfs."
	UsageAttr  = Prefix + "usage"  // Usage
	PolicyAttr = Prefix + "policy" // Policy
	// BudgetsAttr is a list of history.Budget, nearest first. A past time has it too, with the present values, since
	// that is the only way to a removed directory.
	BudgetsAttr = Prefix + "budgets"
	FilesAttr   = Prefix + "files" // can only be set, to one of FilesValues

	// A dot and Page.Next follow these names, except for the first page.
	SubdirsAttr = Prefix + "subdirs" // a Page of names
	HistoryAttr = Prefix + "history" // a Page of history.Item: the old versions, grouped by name
	// VersionsAttr is HistoryAttr for one name, with its current version. The first cursor is eggs.NameHash in
	// decimal, since a name may be as long as that of an attribute.
	VersionsAttr = Prefix + "versions"
)

// The attributes of the mount, which every inode has. The kernel checks nothing in the namespace system, so on a mount
// point they answer during an outage.
const (
	StateAttr   = "system.eggsfs.state"   // State
	RefusedAttr = "system.eggsfs.refused" // the caller's last Refusals: losses, then others, each oldest first
)

// MaxValue is the kernel's limit for the value of an attribute, in bytes.
const MaxValue = 64 << 10

// FilesValues are the values of FilesAttr.
var FilesValues = []string{"changeable", "write-once", "inherit"}

// Usage is what is in a directory and below it.
type Usage struct {
	eggs.Usage
	Retained int64 // as in client.Attr
}

// UsageOf returns the usage in a directory's attributes.
func UsageOf(a *client.Attr) Usage { return Usage{a.Usage, a.Retained} }

// Policy is what applies to new files in a directory.
type Policy struct {
	Tags   eggs.Policies
	Quotas []client.Quota
	Space  client.StatFS
	Disks  health.DiskSpace
}

// Page is a part of a list.
type Page[T any] struct {
	Items []T
	Next  string `json:",omitempty"` // the cursor of the next page, unless this is the last one
	// Hidden is in a history the time of the last deletion that the page omits, since the user may not see it.
	Hidden eggs.Time `json:",omitzero"`
}

// State says whether a mount's calls wait.
type State struct {
	Outage  string    `json:",omitempty"` // the kind of error, if the cluster does not answer
	Waiting int       // slow calls of all users, except those that wait for a lock
	Since   time.Time `json:",omitzero"` // when the oldest of them began
}

// Reason is the kind of a refusal, which decides its remedy.
type Reason string

// The reasons.
const (
	WriteOnce Reason = "write-once"
	ReadOnly  Reason = "read-only"
	Quota     Reason = "quota"
	NoSpace   Reason = "no-space"
	PastTime  Reason = "past-time"
	Denied    Reason = "denied"
	Expired   Reason = "expired"    // a directory cannot be listed at a past time, since old versions have expired
	OpenFiles Reason = "open-files" // the mount writes or locks too many files in one shard
	Lost      Reason = "lost"       // a change that a program had made was lost, or not published
	MoreLost  Reason = "more-lost"  // it stands for Count older losses, for which the list has no space
)

// Refusal is a system call that the mount has refused, or a change that it has lost.
type Refusal struct {
	Time   time.Time // of the last repetition
	Count  int
	Call   string
	Path   []byte `json:",omitempty"` // from the mount's root, if it is known
	Linked bool   `json:",omitempty"` // the file has hard links, and so no Path: its last name may be another user's
	Reason Reason
	Cause  string

	// Of losses.
	Fate    backlog.Fate `json:",omitempty"`
	Version eggs.Time    `json:",omitempty"` // of the unfinished version, if it is known
	Synced  int          `json:",omitempty"` // how many of Count have preceded the caller's last Sync
	User    uint32       `json:",omitempty"` // whose it is, if root is told of another user's
}

// IsLoss reports whether r is about lost changes.
func (r Refusal) IsLoss() bool { return r.Reason == Lost || r.Reason == MoreLost }
