package nfs

import (
	"errors"
	"os"
	"strings"

	"eggsfs/internal/mount/procfs"
)

// kthreadd is the first kernel thread, which only the host's pid namespace shows.
const kthreadd = 2

// CheckMachine refuses settings of this machine under which clients would read old content or lose writes.
func CheckMachine() error {
	if os.Geteuid() != 0 {
		return errors.New("only root can export a mount")
	}
	if !procfs.IsKernelThread(kthreadd) {
		return errors.New("the NFS server's threads are not visible: run eggsfuse in the host's pid namespace")
	}
	text, err := os.ReadFile("/proc/sys/fs/leases-enable")
	if err == nil && strings.TrimSpace(string(text)) != "0" {
		return errors.New("the NFS server would grant delegations, which other mounts cannot recall: " +
			"run sysctl -w fs.leases-enable=0")
	}
	return err
}

// IsAsync reports whether the server exports a part of a mount with the option async, and so never calls fsync.
func IsAsync(mountpoint string) bool {
	text, _ := os.ReadFile("/proc/net/rpc/nfsd.export/content") // it is missing until the server starts
	return hasAsync(string(text), mountpoint)
}

var escapePath = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// hasAsync reads lines of the form "PATH\tCLIENT(OPTION,…)".
func hasAsync(exports, mountpoint string) bool {
	prefix := escapePath.Replace(mountpoint) + "/"
	for line := range strings.Lines(exports) {
		path, options, _ := strings.Cut(line, "\t")
		if strings.HasPrefix(path+"/", prefix) && strings.Contains(options, "(rw,") &&
			strings.Contains(options, ",async,") {
			return true
		}
	}
	return false
}

// Threads implements vfs.Processes for the server. Any of its threads serves any client, so they count as one process.
// It neither forks nor maps files, and each of its closes is the last one of its handle.
type Threads struct{}

// These methods answer without reading /proc. procfs.Inspector documents them.

func (Threads) Inspect(procfs.Close) procfs.CloseInfo       { return procfs.CloseInfo{By: procfs.ByWriter} }
func (Threads) ProcessOf(uint32) uint32                     { return kthreadd }
func (Threads) ParentOf(uint32) uint32                      { return 0 }
func (Threads) SameProcess(_, _ uint32) bool                { return true }
func (Threads) Related(uint32, []uint32) bool               { return true }
func (Threads) Gone(uint32) bool                            { return false }
func (Threads) Forks() uint64                               { return 0 }
func (Threads) MayOpenToWrite(uint32) bool                  { return false }
func (Threads) OverridesAppend(uint32) bool                 { return false }
func (Threads) WriteSize(uint32) int64                      { return 0 }
func (Threads) Groups(_, _ uint32) ([]uint32, bool)         { return nil, false }
func (Threads) Mapped([]uint32, uint64) bool                { return false }
func (Threads) MappedInodes(uint32) (map[uint64]bool, bool) { return map[uint64]bool{}, true }
func (Threads) HasBound(uint32, string) (bound, known bool) { return false, true }

// ExecutableOf finds none: the programs run on the clients.
func (Threads) ExecutableOf(uint32, func(uint64) procfs.Content) procfs.Executable {
	return procfs.Executable{}
}
