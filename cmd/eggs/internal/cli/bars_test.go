package cli

import (
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/cmd/eggs/internal/clitest"
	"eggsfs/internal/testing/wait"
)

// TestBars: at a terminal people see how far work is, and the command ends when the work does, also when its bar is not
// full then: that of fsck never is, nor that of a copy that failed.
func TestBars(t *testing.T) {
	stderr := os.Stderr
	defer func() { os.Stderr = stderr }()
	copied := func(size int64) (stop func()) {
		p := (&Options{}).Progress("f", size)
		_, _ = p.Write(make([]byte, 1<<20))
		return p.Stop
	}
	for _, x := range []struct {
		name, shows string
		begin       func() (stop func())
	}{
		{"fsck", "42 %", func() func() {
			show, stop := Fraction(&Options{}, "checking")
			show(0.42)
			return stop
		}},
		{"a part of a copy", "1.0 MiB / 4.0 MiB", func() func() { return copied(4 << 20) }},
		{"a copy of unknown size", "1.0 MiB / ", func() func() { return copied(-1) }},
	} {
		t.Run(x.name, func(t *testing.T) {
			var screen *os.File
			screen, os.Stderr = clitest.Terminal(t)
			stop := x.begin()
			var seen strings.Builder
			for b := make([]byte, 1000); !strings.Contains(seen.String(), x.shows); {
				n, err := screen.Read(b)
				if seen.Write(b[:n]); err != nil {
					t.Fatalf("%v; the terminal shows %q", err, seen.String())
				}
			}
			go io.Copy(io.Discard, screen) // writers block unless it is drained
			ended := make(chan struct{})
			go func() { stop(); close(ended) }()
			select {
			case <-ended:
			case <-time.After(wait.Limit):
				t.Fatal("the work is over, and its bar does not end")
			}
		})
	}
}
