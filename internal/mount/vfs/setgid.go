package vfs

import (
	"sync"

	"eggsfs/client"
	"eggsfs/eggs"
)

// setgidDirs are the directories that give their group to what is created in them: those with the set-group-id bit. The
// kernel has asked for a directory's attributes before it creates something there, so they are known without a request.
type setgidDirs struct {
	mu   sync.RWMutex
	gids map[eggs.InodeID]uint32
}

// maxGroups bounds the set. Beyond it, a directory is forgotten until its attributes are seen again.
const maxGroups = 1 << 16

const (
	modeSetUID = 0o4000
	modeSetGID = 0o2000
)

func (s *setgidDirs) update(a *client.Attr) {
	if !a.ID.IsDir() {
		return
	}
	s.mu.RLock()
	gid, known := s.gids[a.ID]
	s.mu.RUnlock()
	gives := a.Mode&modeSetGID != 0
	if gives == known && (!gives || gid == a.GID) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !gives {
		delete(s.gids, a.ID)
		return
	}
	if s.gids == nil {
		s.gids = map[eggs.InodeID]uint32{}
	}
	for id := range s.gids {
		if len(s.gids) < maxGroups {
			break
		}
		delete(s.gids, id)
	}
	s.gids[a.ID] = a.GID
}

// options are the attributes of what a caller creates in a directory.
func (fs *FS) options(c Caller, dir eggs.InodeID, mode uint32) client.CreateOptions {
	o := client.CreateOptions{Mode: mode & 0o7777, Umask: c.Umask, UID: c.UID, GID: c.GID}
	fs.setgid.mu.RLock()
	defer fs.setgid.mu.RUnlock()
	if gid, ok := fs.setgid.gids[dir]; ok {
		o.GID = gid
	}
	return o
}

// inherits reports whether a directory made in dir gets the set-group-id bit.
func (fs *FS) inherits(dir eggs.InodeID) bool {
	fs.setgid.mu.RLock()
	defer fs.setgid.mu.RUnlock()
	_, ok := fs.setgid.gids[dir]
	return ok
}
