package vfs

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"eggsfs/client"
)

// hardClient is the racingClient of a mount without timeouts.
type hardClient struct{ racingClient }

func (hardClient) Timeout() time.Duration { return client.NoTimeout }

// TestLockDuringShortLink: the lock would be only at the first name when the second one appears.
func TestLockDuringShortLink(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		locked := make(chan struct{})
		m.setBackend(hardClient{racingClient{m.api, map[string]func() error{"Anchor": func() error {
			h := m.open("a", unix.O_RDONLY)
			go func() {
				defer close(locked)
				m.tryLock(h, flock(1, true), nil)
			}()
			select {
			case <-locked:
				m.t.Error("the lock has not waited for the link")
			case <-time.After(time.Second):
			}
			return nil
		}}}})
		m.ok(m.link("a", "b"))
		<-locked
		other.findsLockAtAnchor("b")
	})
}

// TestLockBeforeShortLink: an open file gets its anchor and its second name in separate requests.
func TestLockBeforeShortLink(t *testing.T) {
	runLinks(t, func(m, other *lockMount) {
		m.tryLock(m.open("a", unix.O_RDONLY), flock(1, true), nil)
		m.setBackend(hardClient{racingClient{m.api, map[string]func() error{
			"Linked": func() error { other.findsLockAtAnchor("b"); return nil },
		}}})
		m.ok(m.link("a", "b"))
	})
}
