package workload

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/history"
)

// requestClock notes when a request is sent.
type requestClock struct {
	recorder *history.Recorder
	sent     int64
}

func (c *requestClock) Write(b []byte) (int, error) {
	c.sent = c.recorder.Now()
	return len(b), nil
}

// TestFailedOpenIncludesItsCall: the event of a read that finds no file must begin before open(2). Otherwise a file
// that another mount created meanwhile looks like a lost write.
func TestFailedOpenIncludesItsCall(t *testing.T) {
	recorder, err := history.NewRecorder(filepath.Join(t.TempDir(), "history.jsonl"))
	require.NoError(t, err)
	defer recorder.Close()
	clock := &requestClock{recorder: recorder}
	s := &session{
		w: &changes{}, e: &Env{Recorder: recorder, Mounts: []string{"/mnt"}},
		m: &mountProcess{e: json.NewEncoder(clock), d: json.NewDecoder(strings.NewReader(`{"errno":2}`))},
	}
	s.read("1/log7", "read", 1)
	events := recorder.Events()
	if len(events) != 1 || events[0].Outcome != history.Fail || events[0].Begin > clock.sent {
		t.Errorf("open(2) was called at %d, recorded is %+v", clock.sent, events)
	}
}
