package mounter

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
)

// tailLines is how many of a daemon's last lines explain its failure: the error, and a line or two of advice.
const tailLines = 3

// daemonLog passes on the output of a daemon, with the volume on each line.
type daemonLog struct {
	out    io.Writer
	volume string

	mu      sync.Mutex
	partial []byte
	last    []string
}

func (l *daemonLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.partial = append(l.partial, p...)
	for {
		line, rest, whole := bytes.Cut(l.partial, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		fmt.Fprintf(l.out, "%s volume=%q\n", line, l.volume) // a log that fails must not block the daemon
		l.partial, l.last = rest, append(l.last, string(line))
		l.last = l.last[max(0, len(l.last)-tailLines):]
	}
}

func (l *daemonLog) tail() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Join(l.last, " ")
}
