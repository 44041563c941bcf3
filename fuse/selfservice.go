package fuse

import (
	"encoding/json"
	"fmt"
	"path"
	"sync/atomic"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"eggsfs/eggs"
	"eggsfs/internal/client/past"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/mount/mountctl"
	"eggsfs/internal/mount/selfservice"
)

// users is what a mount has for users without a key: access to past times, and the attributes of package mountctl.
type users struct {
	past      *past.Checker
	service   *selfservice.Service // nil: the client is a view
	refusals  *selfservice.Refusals
	onlyState bool // directories have no attributes

	limitLogged atomic.Int64 // the last minute in which the limit of open files was logged
}

var errNoUserPolicy = eggs.E("fuse.setxattr", eggs.Permission, "the mount has the option no_user_policy")

// replyJSON is replyBytes for the encoding of a value.
func replyJSON(dest []byte, v any) (uint32, gofuse.Status) {
	value, err := json.Marshal(v)
	if err != nil {
		return 0, statusOf(fmt.Errorf("encode %T: %w", v, err))
	}
	return replyBytes(dest, value)
}

// state answers mountctl.StateAttr.
func (f *fileSystem) state() (s mountctl.State) {
	if f.users.service != nil {
		s.Outage = f.users.service.Outage(f.vfs.Context(), f.config.Root)
	}
	slow, _ := f.requests.olderThan(selfservice.SlowCall)
	for _, r := range slow {
		if r.awaitsLock {
			continue
		}
		if s.Waiting == 0 || r.since.Before(s.Since) {
			s.Since = r.since
		}
		s.Waiting++
	}
	return s
}

// questionOf returns the directory that a request for one of its attributes is about.
func (f *fileSystem) questionOf(in *gofuse.InHeader) (selfservice.Question, error) {
	at := f.pastDir(in.NodeId)
	q := selfservice.Question{User: userOf(in), Dir: at.Dir, InPast: at.At != 0}
	isNamedSnapshot := f.inSnapshot(in.NodeId) && !q.InPast
	switch {
	case f.users.onlyState || f.users.service == nil || isNamedSnapshot:
		return q, selfservice.ErrNoAnswer
	case !q.Dir.IsDir():
		return q, eggs.NotDir
	}
	return q, f.vfs.CheckEnter(q.Dir)
}

// getDirAttr reads an attribute with mountctl.Prefix.
func (f *fileSystem) getDirAttr(
	cancel <-chan struct{}, in *gofuse.InHeader, name string, dest []byte,
) (uint32, gofuse.Status) {
	ctx, done := f.interruptible(cancel, in.Pid)
	defer done()
	var answer any
	q, err := f.questionOf(in)
	if err == nil {
		answer, err = f.users.service.Get(ctx, q, name)
	}
	switch {
	case err == selfservice.ErrNoAnswer:
		return 0, gofuse.ENODATA
	case err != nil:
		return 0, statusOf(f.noteRefusal(in, "getxattr", "", err))
	}
	return replyJSON(dest, answer)
}

// setFiles sets mountctl.FilesAttr.
func (f *fileSystem) setFiles(in *gofuse.InHeader, value string) gofuse.Status {
	q, err := f.questionOf(in)
	switch {
	case err == selfservice.ErrNoAnswer:
		return gofuse.ENODATA
	case err != nil:
	case f.config.NoUserPolicy:
		err = errNoUserPolicy
	default:
		ctx := actor.With(f.vfs.Context(), f.actors.Current(in.Pid, in.Uid))
		err = f.users.service.SetFiles(ctx, in.Uid, q.Dir, value)
	}
	if eggs.KindOf(f.noteRefusal(in, "setxattr", "", err)) == eggs.Permission {
		return gofuse.EPERM
	}
	return statusOf(err)
}

// noteRefusal records an error for "eggs status", if it needs an explanation, and returns it. The call is about a name
// in the request's node, or about the node if name is empty.
func (f *fileSystem) noteRefusal(in *gofuse.InHeader, call, name string, err error) error {
	if err == nil {
		return nil
	}
	reason := selfservice.ReasonOf(err, f.isPast(in.NodeId))
	if reason == "" {
		return err
	}
	p, linked := f.pathOf(in.NodeId)
	if p != "" {
		p = path.Join(p, name)
	}
	if reason == mountctl.OpenFiles && f.users.mayLogLimit() {
		f.log.Warn("too many files are open for writing or locked in one shard", "call", call, "path", p, "err", err)
	}
	f.users.refusals.Add(in.Uid, mountctl.Refusal{Call: call, Path: []byte(p), Linked: linked, Reason: reason}, err)
	return err
}

// mayLogLimit reports true once in each minute, so that a program that retries does not flood the log.
func (u *users) mayLogLimit() bool {
	minute := time.Now().Unix() / 60
	return u.limitLogged.Swap(minute) != minute
}

// pathOf is vfs.FS.PathOf that also knows the nodes of past times.
func (f *fileSystem) pathOf(node uint64) (p string, linked bool) {
	if !f.inSnapshot(node) {
		return f.vfs.PathOf(f.inode(node))
	}
	n := f.snapshots.get(node)
	if n == nil || n.key.name == "" {
		return "", false
	}
	if p, _ = f.pathOf(n.key.parent); p == "" {
		return "", false
	}
	return path.Join(p, n.key.name), false
}

// about returns the header of a request with another node, such as its destination.
func about(in gofuse.InHeader, node uint64) *gofuse.InHeader {
	in.NodeId = node
	return &in
}
