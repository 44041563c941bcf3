package fuse

import (
	"cmp"
	"log/slog"
	"os"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/machine"
	"eggsfs/internal/mount/spool"
	"eggsfs/internal/mount/vfs"
)

// Config says what to mount where. Zero values mean the defaults.
type Config struct {
	Client     client.API // a vfs.Backend such as a *client.Client
	Mountpoint string
	Root       eggs.InodeID // the directory to show; default the client's root
	RootPath   string       // the path of Root, for commands in the log; default "/"
	FsName     string       // the first column of df; default "eggsfs"
	Logger     *slog.Logger // default: discard

	PastView

	Debug       bool // log each request to the cluster
	DebugKernel bool // log each message from and to the kernel
	Measure     bool // count and time what the kernel asks, for Mounted.Measure

	// AllowOther lets other users in; the kernel checks permissions. It is always set for root, since nobody
	// expects that only root can use a mount that root made.
	AllowOther bool
	ReadOnly   bool
	NoExec     bool
	Suid, Dev  bool // honour set-user-id bits and device files; off as with any FUSE mount

	// Sync has the kernel follow each write(2) with an fsync(2). DirSync asks that changes of names are durable when
	// they return, which they are except with write-behind.
	Sync, DirSync bool

	// Settings are whatever the caller wants ReadSettings to report about the mount.
	Settings map[string]string

	NoSymFollow bool     // do not follow symlinks on the mount; as root only
	Labels      []string // options for SELinux, such as context=…; left out where it is not in use

	// How long the kernel may use an answer without asking again. A longer time saves requests, and shows other mounts'
	// changes later. Directories: by default for the rest of their lease, so that no change is late; negative for none.
	FileTimeout     time.Duration // names and attributes of files and symlinks
	NegativeTimeout time.Duration // absence of names
	DirTimeout      time.Duration // names and attributes of directories

	// ReadAhead is the bytes that the kernel reads ahead of a sequential reader. Only root can set it, and Mount fails
	// if it cannot. The default is 1 MiB where that can be set, and the kernel's own elsewhere.
	ReadAhead int

	// DirectIO lets read-only and write-only opens bypass the page cache. It needs Linux 6.6.
	DirectIO bool

	MaxBackground int // the kernel's read-ahead, writeback and RELEASE requests in flight; default 1024

	FileMemory int64  // bytes of one file under construction kept in memory; default 4 MiB
	SpillDir   string // for files that are written out of order or exceed the memory; default SpillFolder()
	SpillMax   int64  // bytes of all of them together, then writers wait for a checkpoint; default 64 GiB

	// Limits are those that can follow the machine. The default is that of a small machine.
	Limits machine.Mount

	Semantics

	CacheDir  string         // caches files that are read repeatedly; default none
	CacheSize int64          // bytes of all cached files; default 16 GiB
	Cluster   eggs.ClusterID // whose files they are: several clusters may share the directory

	test testConfig
}

// PastView is an earlier state to show instead of the live tree, read-only. At most one field is set.
type PastView struct {
	Snapshot *client.NamedSnapshot // Root is then one of its directories, and by default its root
	At       eggs.Time
}

// Semantics are the departures from the default behaviour of a mount.
type Semantics struct {
	NoAtime bool // reads leave access times alone; always set for a PastView
	NoLinks bool // link(2) fails with EPERM
	NoACL   bool // the kernel checks only modes, and ACLs can be neither read nor set

	// NoUserPolicy keeps the owners of directories from setting the tag files through the mount.
	NoUserPolicy bool

	// LocalLocks keeps the locks of flock(2) and fcntl(2) within the mount, so that they need no requests.
	LocalLocks bool

	// CacheDescriptors has close(2) skip the descriptors that a process has kept open during its last files. If the
	// process duplicates the file, and closes or replaces one of those, the file may be published too early.
	CacheDescriptors bool

	// CrossVolumes lets programs enter the volumes below Root, which otherwise fails with EACCES. Whoever has a key for
	// one of them can then make the mount confuse files of different volumes.
	CrossVolumes bool
}

// testConfig is what only tests set.
type testConfig struct {
	noPassthrough bool          // as if the user were not root
	pollInterval  time.Duration // for tests that decide themselves when a log is published, or a removal is noticed
	shutdownLimit time.Duration // for tests of a cluster that does not answer
	blind         bool          // find out nothing about processes, as if they might not be looked at
	oldKernel     bool          // use the workarounds of kernel.go whatever the kernel's version is
	noControl     bool          // as if fusectl could not be opened
}

const (
	mib = 1 << 20

	// maxWrite is the largest read or write the kernel sends: its own bound.
	maxWrite = vfs.MaxWrite
	// defaultReadAhead lets a stream use the largest reads. The client reads further ahead. The kernel also reads this
	// much around each page fault of a mapping, and up to twice as much beyond the end of a partial read.
	defaultReadAhead = maxWrite
	// defaultMaxBackground covers 500 threads that stream. Further reads wait in the kernel in the order of their
	// arrival, whoever their user is. Each request in flight has a buffer of up to maxWrite.
	defaultMaxBackground = 1024
)

func (c *Config) setDefaults() {
	if c.Snapshot != nil {
		c.Root, c.ReadOnly = cmp.Or(c.Root, c.Snapshot.Root), true
	}
	c.ReadOnly = c.ReadOnly || c.At != 0
	c.NoAtime = c.NoAtime || c.PastView != PastView{}
	if c.Root == 0 {
		c.Root = client.RootOf(c.Client)
	}
	if c.FsName == "" {
		c.FsName = "eggsfs"
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.MaxBackground == 0 {
		c.MaxBackground = defaultMaxBackground
	}
	if c.FileMemory == 0 {
		c.FileMemory = 4 * mib
	}
	if c.Limits == (machine.Mount{}) {
		c.Limits = machine.FixedMount(machine.LeastBufferBytes)
	}
	if c.SpillDir == "" {
		c.SpillDir = SpillFolder()
	}
	if c.SpillMax == 0 {
		c.SpillMax = 64 << 30
	}
	if c.CacheSize == 0 {
		c.CacheSize = 16 << 30
	}
	if os.Geteuid() == 0 {
		c.AllowOther = true
	}
}

// SpillFolder is $TMPDIR, or else /var/tmp, since /tmp is memory on many systems.
func SpillFolder() string {
	if dir := os.Getenv("TMPDIR"); dir != "" {
		return dir
	}
	if st, err := os.Stat("/var/tmp"); err == nil && st.IsDir() {
		return "/var/tmp"
	}
	return os.TempDir()
}

// validate refuses what cannot work, and says why.
func (c *Config) validate() error {
	bad := func(text string) error { return eggs.E("fuse.Mount", eggs.Invalid, text) }
	switch {
	case c.Client == nil:
		return bad("no client")
	case c.Mountpoint == "":
		return bad("no mount point")
	case !c.Root.IsDir():
		return bad("the root is not a directory")
	case c.FileTimeout < 0 || c.NegativeTimeout < 0:
		return bad("a time-out is negative")
	case c.MaxBackground < 1 || c.MaxBackground > 65535:
		return bad("MaxBackground is not within 1 to 65535")
	case c.FileMemory < spool.MinMemory || c.FileMemory > 64*mib:
		return bad("FileMemory is not within 64 KiB to 64 MiB")
	case c.Limits.BufferBytes < c.FileMemory:
		return bad("Limits.BufferBytes is less than FileMemory")
	case c.ReadAhead < 0 || c.SpillMax < 0 || c.CacheSize < 0:
		return bad("a size is negative")
	}
	return nil
}

// staysReadOnly reports whether no remount can make the mount writable.
func (c *Config) staysReadOnly() bool {
	live, ok := c.Client.(vfs.Backend)
	isReader := ok && live.HasReaderKey()
	return c.PastView != PastView{} || isReader
}

// overlapsDirectIO reports whether the kernel may send direct requests without waiting for each. A file needs its
// writes in order, and a positionGuard inspects the thread that waits.
func (c *Config) overlapsDirectIO() bool { return c.staysReadOnly() && !c.DirectIO }

// fixedDirTimeout returns DirTimeout, and by default the timeout of what is not pinned.
func (c *Config) fixedDirTimeout() time.Duration { return max(cmp.Or(c.DirTimeout, time.Second), 0) }
