package raftgroup

import (
	"testing"
	"testing/synctest"
)

// An append that was canceled and admitted at the same time kept its part of the window for the life of the link.
func TestCanceledAppendFreesWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w appendWindow
		w.tryAdmit(maxChunk)
		canceled, sent := make(chan struct{}), make(chan bool)
		go func() { sent <- w.admit(maxChunk, canceled) }()
		synctest.Wait()
		w.update(func() {
			close(canceled)
			w.arrived = maxChunk
		})
		if <-sent || w.admitted != w.arrived {
			t.Errorf("%d bytes are admitted, and %d have arrived", w.admitted, w.arrived)
		}
	})
}
