package bug

import (
	"context"
	"errors"
	"strings"
	"testing"

	"eggsfs/eggs"
	"eggsfs/internal/testing/wait"
)

func inOwnCode() { panic("the private name") }

func inSharedCode(f func()) { f() }

func hang(until chan struct{}) { <-until }

func init() { shared = append(shared, "eggsfs/internal/bug.inSharedCode") }

func TestWhatIsCaught(t *testing.T) {
	var out strings.Builder
	log := NewLog(&out)
	throughShared := func() { inSharedCode(inOwnCode) }
	for name, c := range map[string]struct {
		log    *Log
		f      func()
		caught bool
	}{
		"a bug":                 {log, inOwnCode, true},
		"the same again":        {log, inOwnCode, true},
		"without a log":         {nil, inOwnCode, false},
		"through shared code":   {log, throughShared, false},
		"below another Catch":   {log, func() { log.Catch(throughShared) }, false},
		"an entry of tomorrow":  {log, func() { panic(eggs.E("", eggs.Version, "")) }, false},
		"a record with damages": {log, func() { panic(eggs.E("", eggs.Corrupt, "")) }, false},
	} {
		var caught *Error
		continued := func() (p any) {
			defer func() { p = recover() }()
			caught = c.log.Catch(c.f)
			return nil
		}()
		if (caught != nil) != c.caught || (continued == nil) != c.caught {
			t.Errorf("%s: caught %v, continued %v", name, caught, continued)
		}
		if caught != nil && (caught.Error() != "internal error in internal/bug.inOwnCode" || eggs.KindOf(caught) != eggs.Other) {
			t.Errorf("%s: %v", name, caught)
		}
	}
	if counts := log.Counts(); len(counts) != 1 || counts["internal/bug.inOwnCode"].Times != 2 {
		t.Errorf("recorded: %v", counts)
	}
	if text := out.String(); !strings.HasPrefix(text, "panic: the private name") || strings.Count(text, "[contained]") != 1 {
		t.Errorf("the log has\n%s", text)
	}
}

func TestContain(t *testing.T) {
	ctx := NewContext(t.Context(), NewLog(&strings.Builder{}))
	if err := Contain(ctx, func() error { return context.Canceled }); err != context.Canceled {
		t.Errorf("without a panic: %v", err)
	}
	if _, ok := errors.AsType[*Error](Contain(ctx, func() error { inOwnCode(); return nil })); !ok {
		t.Error("a panic is no Error")
	}
}

// A goroutine that waits in shared code may wait for a disk, and is no bug of its group.
func TestHung(t *testing.T) {
	log, end := NewLog(&strings.Builder{}), make(chan struct{})
	defer close(end)
	for label, f := range map[string]func(){
		"own": func() { hang(end) }, "shared": func() { inSharedCode(func() { hang(end) }) },
	} {
		go func() {
			Label(label)
			log.Catch(f)
		}()
		wait.Until(t, "it hangs", func() bool {
			_, trace := labelled(label)
			return strings.Contains(trace, "bug.hang")
		})
	}
	if e := log.Hung("own"); e == nil || !e.Hung || e.Func != "internal/bug.hang" {
		t.Errorf("in its own code: %+v", e)
	}
	if e := log.Hung("shared"); e != nil {
		t.Errorf("in shared code: %+v", e)
	}
}
