package config

import (
	"testing"

	"eggsfs/eggs"
)

// TestValidate: settings that can't work are refused before anything is changed.
func TestValidate(t *testing.T) {
	for _, c := range []struct {
		say string
		cfg Config
	}{
		{"no data directory", Config{}},
		{"an even number of replicas", Config{Data: "x", Replicas: 4}},
		{"a port out of range", Config{Data: "x", Listen: "127.0.0.1:70000"}},
		{"joining no host", Config{Data: "x", Join: []string{":3447"}}},
		{"too many disks", Config{Data: "x", BlockServices: 101}},
		{"an unknown TLS mode", Config{Data: "x", BlockTLS: "maybe"}},
	} {
		if err := c.cfg.Validate(); eggs.KindOf(err) != eggs.Invalid {
			t.Errorf("%s: %v", c.say, err)
		}
	}
}
