package main

import (
	"bytes"
	"os"
)

const (
	oomScoreFile = "/proc/self/oom_score_adj"
	// oomScore makes the OOM killer ignore so many thousandths of the machine's memory in a shared mount, whose end
	// would fail every user's jobs. Unlike -1000, it still lets the kernel end a daemon that takes nearly all.
	oomScore = "-900"
)

// lowerOOMScore writes oomScore to a file, unless an administrator has chosen a negative score already.
func lowerOOMScore(file string) error {
	now, err := os.ReadFile(file)
	if err != nil || bytes.HasPrefix(now, []byte("-")) {
		return err
	}
	return os.WriteFile(file, []byte(oomScore), 0)
}
