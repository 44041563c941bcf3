package fuse

import (
	"os"
	"strings"
	"testing"
)

// With the option sync, what write(2) has accepted is durable.
func TestSyncOption(t *testing.T) {
	r := newTestMount(t, func(c *Config) { c.Word("sync") })
	r.openWith("once", os.O_WRONLY, "durable")
	r.reads("once", "durable")
	r.allowChanges(true)
	r.openWith("changeable", os.O_WRONLY, "published")
	r.reads("changeable", "published")
}

// For users other than root, fusermount3 drops suid and dev, and mounts without them.
func TestFusermountRefusesPrivilegedOptions(t *testing.T) {
	for _, word := range []string{"suid", "dev", "nosymfollow"} {
		var c Config
		c.Word(word)
		if _, err := fusermountOptions(&c, false); err == nil || !strings.HasPrefix(err.Error(), word) {
			t.Errorf("%s: %v", word, err)
		}
	}
}
