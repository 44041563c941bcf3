package client

import (
	"math/rand/v2"
	"os"
	"path/filepath"

	"eggsfs/wire"
)

// maxProcessText bounds each text of a wire.Process, in bytes, so that a hello stays below wire.MaxHello.
const maxProcessText = 1024

// thisProcess describes this program to the nodes, for their list of clients.
func thisProcess(mountPoint string) *wire.Process {
	cut := func(text string) string { return text[:min(len(text), maxProcessText)] }
	host, _ := os.Hostname() // the list shows the address in any case
	p := &wire.Process{Id: rand.Uint64(), Host: cut(host), Pid: uint32(os.Getpid())}
	if len(os.Args) > 0 {
		p.Program = cut(filepath.Base(os.Args[0]))
	}
	if mountPoint != "" {
		if abs, err := filepath.Abs(mountPoint); err == nil {
			mountPoint = abs
		}
		p.MountPoint = []byte(cut(mountPoint))
	}
	return p
}
