package fuse

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Word applies an option of mount(8) that says what a mount allows. It reports false if it does not know the option. Of
// two opposite options the last one holds.
func (c *Config) Word(word string) bool {
	switch word {
	case "ro", "rw":
		c.ReadOnly = word == "ro"
	case "exec", "noexec":
		c.NoExec = word == "noexec"
	case "suid", "nosuid":
		c.Suid = word == "suid"
	case "dev", "nodev":
		c.Dev = word == "dev"
	case "symfollow", "nosymfollow":
		c.NoSymFollow = word == "nosymfollow"
	case "sync", "async":
		c.Sync = word == "sync"
	case "atime", "relatime", "noatime":
		c.NoAtime = word == "noatime"
	case "dirsync":
		c.DirSync = true
	default:
		return false
	}
	return true
}

// directFlags are what mount(2) gets. They are never 0, which go-fuse takes for nosuid and nodev.
func directFlags(c *Config) uintptr {
	var flags uintptr
	for bit, on := range map[uintptr]bool{
		unix.MS_RDONLY: c.ReadOnly, unix.MS_NOEXEC: c.NoExec, unix.MS_NOSUID: !c.Suid, unix.MS_NODEV: !c.Dev,
		unix.MS_NOSYMFOLLOW: c.NoSymFollow, unix.MS_SYNCHRONOUS: c.Sync, unix.MS_DIRSYNC: c.DirSync,
		unix.MS_NOATIME: c.NoAtime, unix.MS_RELATIME: !c.NoAtime,
	} {
		if on {
			flags |= bit
		}
	}
	return flags
}

// fusermountOptions are the same for fusermount3. It refuses what that would reject or drop with a mere warning.
func fusermountOptions(c *Config, root bool) ([]string, error) {
	switch labels := labels(c); {
	case c.NoSymFollow:
		return nil, errors.New("nosymfollow: only root can mount so")
	case len(labels) > 0:
		return nil, fmt.Errorf("%s: only root can mount so", labels[0])
	case c.Suid && !root:
		return nil, errors.New("suid (--allow-suid): only root can mount so")
	case c.Dev && !root:
		return nil, errors.New("dev (--allow-dev): only root can mount so")
	}
	var o []string
	for word, on := range map[string]bool{
		"ro": c.ReadOnly, "noexec": c.NoExec, "suid": c.Suid, "dev": c.Dev, "sync": c.Sync, "dirsync": c.DirSync,
		"noatime": c.NoAtime,
	} {
		if on {
			o = append(o, word)
		}
	}
	return o, nil
}

// labels are the options for SELinux, which the kernel refuses where there is none.
func labels(c *Config) []string {
	if _, err := os.Stat("/sys/fs/selinux/enforce"); err != nil {
		return nil
	}
	return c.Labels
}

// captureStderr runs do and returns what it wrote to os.Stderr: fusermount3, which go-fuse starts, gives its reasons
// there.
func captureStderr(do func()) string {
	r, w, err := os.Pipe()
	if err != nil {
		do()
		return ""
	}
	defer r.Close()
	all := make(chan string)
	go func() {
		text, _ := io.ReadAll(r)
		all <- strings.TrimSpace(string(text))
	}()
	old := os.Stderr
	os.Stderr = w
	do()
	os.Stderr = old
	w.Close()
	return <-all
}

// selinux are the options that Config.Labels may hold.
var selinux = []string{"context", "fscontext", "defcontext", "rootcontext"}

// IsLabel reports whether a word is an option for SELinux, with its value.
func IsLabel(word string) bool {
	name, _, valued := strings.Cut(word, "=")
	return valued && slices.Contains(selinux, name)
}
