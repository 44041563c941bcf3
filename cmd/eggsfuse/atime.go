package main

import (
	"errors"
	"slices"
	"strconv"

	"eggsfs/fuse"
)

// noAtimeSetting says in fuse.Config.Settings whether the daemon records no reads.
const noAtimeSetting = "noatime"

// atimeWarnings explains the options for access times that have no effect. Releases accept them, so they are not
// refused.
func (s *settings) atimeWarnings() (all []string) {
	if s.dirAtime {
		all = append(all, "-o diratime has no effect: reading a directory never updates its access time")
	}
	asked := slices.Contains(s.words, "atime") || slices.Contains(s.words, "relatime")
	if asked && !s.mount.NoAtime && s.snapshot != "" {
		all = append(all, "-o atime and -o relatime have no effect: reading a snapshot never updates access times")
	}
	return all
}

// checkAtimeChange refuses a remount that changes noatime to something else than what the daemon does.
func checkAtimeChange(r *fuse.Running) error {
	running, err := r.ReadSettings()
	switch {
	case err != nil:
		return err
	case running["snapshot"] != "":
		r.Config.NoAtime = true // it records no reads, whatever fstab(5) says
	case running[noAtimeSetting] != strconv.FormatBool(r.Config.NoAtime):
		return errors.New("-o noatime: a remount cannot turn it on or off; unmount and mount again")
	}
	return nil
}
