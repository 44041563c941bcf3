package nfs

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// expireInterval is the time between two searches for dead clients. The shortest lease that nfsd allows is 10 s.
const expireInterval = 3 * time.Second

// ExpireClients ends the state of clients whose lease has run out and that have a file of the device open, until done
// is closed. The server keeps such a "courtesy client" until a request conflicts with it in the kernel's list of locks,
// which lacks the locks of FUSE.
func ExpireClients(done <-chan struct{}, device uint64, log *slog.Logger) {
	warned := false
	for {
		select {
		case <-done:
			return
		case <-time.After(expireInterval):
		}
		err := expireClients("/proc/fs/nfsd/clients", device, log)
		if err != nil && !warned {
			log.Warn("dead NFS clients may keep their locks", "err", err, "fix", "let eggsfuse write to /proc/fs/nfsd")
		}
		warned = err != nil
	}
}

// expireClients searches once. The server may be stopped, and a client may vanish at any step.
func expireClients(dir string, device uint64, log *slog.Logger) error {
	clients, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, client := range clients {
		failure := expireIfDead(filepath.Join(dir, client.Name()), device, log)
		if !errors.Is(failure, os.ErrNotExist) && !errors.Is(failure, unix.ENXIO) {
			err = errors.Join(err, failure)
		}
	}
	return err
}

func expireIfDead(dir string, device uint64, log *slog.Logger) error {
	info, err := os.ReadFile(dir + "/info")
	if err != nil || !strings.Contains(string(info), "\nstatus: courtesy\n") {
		return err
	}
	states, err := os.ReadFile(dir + "/states")
	ours := fmt.Sprintf(`, superblock: "%02x:%02x:`, unix.Major(device), unix.Minor(device))
	if err != nil || !strings.Contains(string(states), ours) {
		return err
	}
	// The write waits while this daemon closes the client's files.
	if err := os.WriteFile(dir+"/ctl", []byte("expire\n"), 0); err != nil {
		return err
	}
	_, address, _ := strings.Cut(string(info), `address: "`)
	address, _, _ = strings.Cut(address, `"`)
	log.Info("released the files and locks of an NFS client whose lease has run out", "address", address)
	return nil
}
