package fuse

import (
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/internal/lru"
	"eggsfs/internal/lru/capacity"
)

const (
	// maxListedFiles bounds listedFiles to about 20 MB, without extended attributes.
	maxListedFiles = 1 << 15
	// listedTime is how long a listed file answers a lookup. Programs look up maxListedFiles in less.
	listedTime = 5 * time.Second
)

// listedFiles are the files that listings of past times have just returned. Each answers one lookup, so that du(1)
// costs a query for each page. READDIRPLUS cannot do that: it would skip the check of each user's lookup.
type listedFiles struct {
	mu    sync.Mutex
	files lru.Cache[snapshotKey, listedFile] // nil while nothing is listed
	idle  *time.Timer
}

type listedFile struct {
	client.Entry
	asked time.Time
}

// add keeps a page of the directory that the kernel knows as node.
func (l *listedFiles) add(node uint64, page []client.Entry, asked time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files == nil {
		l.files = lru.New[snapshotKey, listedFile](capacity.Of(maxListedFiles))
		l.idle = time.AfterFunc(listedTime, l.free)
	}
	l.idle.Reset(listedTime)
	for _, e := range page {
		if e.Attr != nil && !e.Target.IsDir() {
			l.files.Add(snapshotKey{parent: node, name: e.Name}, listedFile{e, asked})
		}
	}
}

func (l *listedFiles) free() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.files = nil
}

// take removes a file, and returns it with its age.
func (l *listedFiles) take(node uint64, name string) (e client.Entry, age time.Duration, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.files == nil {
		return e, 0, false
	}
	key := snapshotKey{parent: node, name: name}
	f, ok := l.files.Peek(key)
	l.files.Remove(key)
	if age = time.Since(f.asked); !ok || age >= listedTime {
		return e, 0, false
	}
	return f.Entry, age, true
}
