package backlog

import (
	"testing"

	"eggsfs/eggs"
)

// TestWideSpan: streams that share memory still write spans of the default policy's widest layout. An explicit policy
// does not cost them memory.
func TestWideSpan(t *testing.T) {
	policy := eggs.SpanPolicy{{MaxSize: 128 << 10}, {MaxSize: 9600 << 10}, {MaxSize: 32 << 20}}
	if n := WideSpan(policy, true); n <= 9600<<10 || n > 10<<20 {
		t.Errorf("%d bytes", n)
	}
	if n := WideSpan(policy, false); n != 0 {
		t.Errorf("%d bytes with an explicit policy", n)
	}
}
