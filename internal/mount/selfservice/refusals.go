package selfservice

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"slices"
	"sync"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/display"
	"eggsfs/internal/lru"
	"eggsfs/internal/model/acl"
	"eggsfs/internal/mount/mountctl"
)

// Limits of Refusals. With them all lists take at most 32 MiB.
const (
	maxUsers      = 256 // more than a login node has at a time
	maxRefusals   = 16  // of each user: a screen
	maxPathBytes  = 1500
	maxCauseBytes = 300
	// maxLossBytes bounds a user's losses as JSON, about 200 files. That leaves a quarter of the attribute to refusals.
	// A job that has lost more is repeated as a whole.
	maxLossBytes = mountctl.MaxValue * 3 / 4
)

// Refusals remembers why each user's last calls were refused, which an errno does not tell, and which of their
// changes were lost. Refusals never displace losses.
type Refusals struct {
	mu     sync.Mutex
	byUID  lru.Cache[uint32, []mountctl.Refusal]
	losses lru.Cache[uint32, *lossList]
}

// NewRefusals returns an empty record.
func NewRefusals() *Refusals {
	return &Refusals{
		byUID: lru.New[uint32, []mountctl.Refusal](maxUsers), losses: lru.New[uint32, *lossList](maxUsers),
	}
}

// openFilesLimit matches a shard's refusal of one more registration, or of ids for more new files. The texts are part
// of the protocol.
var openFilesLimit = regexp.MustCompile(`(directories of this shard|unused ids); the limit is \d+$`)

// ReasonOf classifies an error. It returns "" for those that need no explanation.
func ReasonOf(err error, inPast bool) mountctl.Reason {
	switch eggs.KindOf(err) {
	case eggs.Quota:
		return mountctl.Quota
	case eggs.NoSpace:
		return mountctl.NoSpace
	case eggs.ReadOnly:
		if inPast || client.IsReplica(err) {
			return mountctl.ReadOnly
		}
		return mountctl.WriteOnce
	case eggs.Permission:
		if inPast && errors.As(err, new(acl.Denial)) {
			return mountctl.PastTime
		}
		return mountctl.Denied
	case eggs.IO:
		if errors.As(err, new(history.IncompleteError)) {
			return mountctl.Expired
		}
	case eggs.TooLarge:
		if openFilesLimit.MatchString(err.Error()) {
			return mountctl.OpenFiles
		}
	}
	return ""
}

// stamped returns a new entry with the time and the cause of its error.
func stamped(r mountctl.Refusal, err error) mountctl.Refusal {
	cause := display.RootCause(err).Error()
	if e, ok := display.RootCause(err).(*eggs.Error); ok { // its text may name another user's link
		cause = e.Kind.String()
	}
	r.Time, r.Count, r.Cause = time.Now(), 1, cause[:min(len(cause), maxCauseBytes)]
	if len(r.Path) > maxPathBytes {
		r.Path = nil
	}
	return r
}

// Add records a refusal, with the time and the cause of its error. A repetition takes no further entry.
func (t *Refusals) Add(uid uint32, r mountctl.Refusal, err error) {
	r = stamped(r, err)
	t.mu.Lock()
	defer t.mu.Unlock()
	list, _ := t.byUID.Get(uid)
	i := slices.IndexFunc(list, func(old mountctl.Refusal) bool {
		return old.Call == r.Call && old.Reason == r.Reason && bytes.Equal(old.Path, r.Path)
	})
	if i >= 0 {
		r.Count += list[i].Count
		list = slices.Delete(list, i, i+1)
	}
	t.byUID.Add(uid, append(list[max(0, len(list)+1-maxRefusals):], r))
}

// Of returns a user's losses, and then the newest refusals that fit the attribute. Both are oldest first.
func (t *Refusals) Of(uid uint32) []mountctl.Refusal {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := []mountctl.Refusal{}
	if lost, ok := t.losses.Peek(uid); ok {
		all = lost.all()
	}
	list, _ := t.byUID.Peek(uid)
	for space := mountctl.MaxValue - jsonSize(all); jsonSize(list) > space; {
		list = list[1:]
	}
	return append(all, list...)
}

func jsonSize(v any) int {
	text, _ := json.Marshal(v) // refusals can be encoded
	return len(text)
}
