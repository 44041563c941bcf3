package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"eggsfs/internal/node"
)

// runAsEnv holds the id of the user and group that a node started by root runs as. The container image sets it.
const runAsEnv = "EGGSNODE_RUN_AS"

// dropRoot changes to the user that runAsEnv names, unless the node's files belong to another. backup is the file to
// restore, or "".
func dropRoot(cfg *node.Config, backup string) error {
	text := os.Getenv(runAsEnv)
	if text == "" || os.Geteuid() != 0 {
		return nil
	}
	id, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return fmt.Errorf("%s=%s: must be a numeric user id", runAsEnv, text)
	}
	if path := foreignPath(cfg, backup, uint32(id)); path != "" {
		cfg.Logger.Warn("running as root, because a path does not belong to the node's user", "path", path, "user", id)
		return nil
	}
	if err = syscall.Setgroups(nil); err == nil {
		err = syscall.Setgid(int(id))
	}
	if err == nil {
		err = syscall.Setuid(int(id))
	}
	if err != nil {
		return fmt.Errorf("change to user %d (%s): %w", id, runAsEnv, err)
	}
	return nil
}

// foreignPath returns a path that keeps the node from running as uid, or "". A node that has run before keeps its
// user. A new one needs to own all that it writes, and to be able to read its key and backup.
func foreignPath(cfg *node.Config, backup string, uid uint32) string {
	owns := func(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Uid == uid }
	identity := filepath.Join(cfg.Data, "node.json")
	if info, err := os.Stat(identity); err == nil {
		if owns(info) {
			return ""
		}
		return identity
	}
	paths := []string{cfg.Data, cfg.KeyFile, backup}
	for _, d := range cfg.Disks {
		paths = append(paths, d.Path)
	}
	for _, path := range paths {
		if path == "" {
			continue
		}
		info, err := os.Stat(path)
		for err != nil && path != filepath.Dir(path) { // the node creates it in its parent
			path = filepath.Dir(path)
			info, err = os.Stat(path)
		}
		if err != nil || !owns(info) && (info.IsDir() || info.Mode()&0o004 == 0) {
			return path
		}
	}
	return ""
}
