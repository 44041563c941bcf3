package fuse

import (
	"log/slog"
	"testing"
)

// TestPanicEndsDaemon: go-fuse recovers from a handler's panic and calls this function, which must panic again.
func TestPanicEndsDaemon(t *testing.T) {
	defer func() {
		if got := recover(); got != "cause" {
			t.Errorf("the panic is %v, want that of the handler", got)
		}
	}()
	options(&Config{Logger: slog.New(slog.DiscardHandler)}).PanicHandler("cause")
}
