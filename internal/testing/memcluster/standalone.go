package memcluster

import (
	"fmt"
	"log/slog"
	"testing"

	"eggsfs/client"
	"eggsfs/internal/testing/memnet"
)

// Standalone starts a cluster that lasts until the process exits, and returns a client of it. It is for a test binary
// that runs as another program, and so has no test. It opens no port, and panics if it fails.
func Standalone(o client.Options) *client.Client {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return New(noTest{}, Config{Nodes: 1, Disks: 6, Network: memnet.New(1).Host("127.0.0.1")}).ClientWith(o)
}

// noTest has the methods of testing.TB that New and ClientWith call.
type noTest struct{ testing.TB }

func (noTest) Helper()                           {}
func (noTest) Cleanup(func())                    {}
func (noTest) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (noTest) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
