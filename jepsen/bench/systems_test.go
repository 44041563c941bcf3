package main

import "testing"

// TestCloseAfterFailedMount: an interrupt ends the mount that is starting, and the clean-up after it panicked.
func TestCloseAfterFailedMount(t *testing.T) {
	e := &env{dir: t.TempDir()}
	defer e.Close()
	if _, _, err := e.fuse(t.TempDir(), "failing", nil, "false"); err == nil {
		t.Error("a program that has mounted nothing counts as a mount")
	}
}
