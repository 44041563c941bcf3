// Package bubble runs tests of servers, connections and stores on the fake clock of testing/synctest. Their timeouts
// then expire because of what the test does, and never because the machine is busy.
package bubble

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// drainTime is how long the clock runs on after a test, so that goroutines that wait for a timeout end. It is longer
// than any timeout of a connection.
const drainTime = 10 * time.Minute

// Run runs f in a bubble. It differs from synctest.Test in three ways:
//
//   - It empties every sync.Pool before and after, since a pooled channel must not enter or leave a bubble. So the
//     test must not be parallel.
//   - The clock runs on after the test's cleanups.
//   - A goroutine that is left after that fails this test only, and is allowed if its stack names one of the
//     functions in mayLeak.
func Run(t *testing.T, f func(*testing.T), mayLeak ...string) {
	t.Helper()
	emptyPools()
	defer emptyPools()
	drained := false
	defer func() {
		if drained { // synctest.Test panics for the goroutines that were judged below
			if p := recover(); p != nil && !strings.HasPrefix(fmt.Sprint(p), "deadlock:") {
				panic(p)
			}
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() {
			time.Sleep(drainTime)
			synctest.Wait()
			for _, stack := range leaked(mayLeak) {
				t.Errorf("the test left a goroutine behind:\n%s", stack)
			}
			drained = true
		})
		f(t)
	})
}

// emptyPools relies on sync.Pool keeping an item for two collections at most.
func emptyPools() {
	runtime.GC()
	runtime.GC()
}

// leaked returns the stacks of the other goroutines in the caller's bubble, without those that may be left.
func leaked(mayLeak []string) (stacks []string) {
	dump := make([]byte, 64<<10) // it grows on demand: clearing a large buffer costs more than many a test
	n := runtime.Stack(dump, true)
	for ; n == len(dump); n = runtime.Stack(dump, true) {
		dump = make([]byte, 4*len(dump))
	}
	all := strings.Split(string(dump[:n]), "\n\n")
	own := bubbleOf(all[0]) // the caller comes first
	mayLeak = append([]string{"internal/synctest.Run(", "synctest.testingSynctestTest("}, mayLeak...)
	for _, stack := range all[1:] {
		allowed := slices.ContainsFunc(mayLeak, func(name string) bool { return strings.Contains(stack, name) })
		if bubbleOf(stack) == own && !allowed {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// bubbleOf returns the number in a stack's first line, "goroutine 7 [sleep, synctest bubble 3]:", or "".
func bubbleOf(stack string) string {
	head, _, _ := strings.Cut(stack, "]")
	_, number, _ := strings.Cut(head, "synctest bubble ")
	return number
}
