package fuse

import (
	gofuse "github.com/hanwen/go-fuse/v2/fuse"
)

// maxReleases bounds the handles that are being released at once. Each may upload a file, or occupy a thread while the
// kernel writes pages back. The others wait in a goroutine, of which there is at most one for each handle.
const maxReleases = 128

// Release is the end of an open file description. It is answered at once, and its work goes on in the background.
//
// No process waits for the reply, but until then the request occupies one of the kernel's Config.MaxBackground slots,
// which read-ahead and writeback need, too. The work may wait for both, and would deadlock if it held the last slot.
//
// The shutdown drops the request, as it refuses FLUSH, and ends the file itself.
func (k killable) Release(_ <-chan struct{}, in *gofuse.ReleaseIn) {
	node, fh := in.NodeId, in.Fh // go-fuse reuses the request
	h := k.handles.get(fh).file
	if h == nil || !k.gate.enter() {
		return
	}
	h.BeginRelease()
	go func() {
		defer k.gate.leave()
		defer k.track(&gofuse.InHeader{}, changes(handleOf, fh))()
		k.releases <- struct{}{}
		defer func() { <-k.releases }()
		k.release(node, fh)
	}()
}

// release ends a handle. The caller has passed the gate.
func (f *fileSystem) release(node, fh uint64) {
	h := f.handles.remove(fh)
	if h.file != nil {
		f.passthrough.end(node)
		h.file.Release()
	}
	if h.view != nil {
		h.view.Close()
	}
}
