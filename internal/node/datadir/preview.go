package datadir

import (
	"context"
	"fmt"

	"eggsfs/internal/model/auth"
	"eggsfs/internal/node/config"
	"eggsfs/wire"
)

// Preview is what a start would do.
type Preview struct {
	Remembered map[string]string // as by the function of that name, with the given settings applied
	Founds     bool              // a new cluster is created
	MayFound   bool              // it is created if no other seed has one
	Warnings   []string
}

// Describe returns what a node must keep when it restarts by itself, where no operator would notice a failure.
func (id *Identity) Describe(key *auth.Key) string {
	return fmt.Sprintf("node %s at %s with key %s", id.Node, id.Listen, key.Young())
}

// checkSameNode fails unless running is "", or the description of the node that would start.
func checkSameNode(running string, id *Identity) error {
	if running == "" {
		return nil
	}
	key, err := auth.LoadKey(id.KeyFile)
	if err == nil && id.Describe(key) != running {
		err = config.Invalid("the settings are for %s, and not for %s", id.Describe(key), running)
	}
	return err
}

// Check returns what a start with cfg would do, or the error with which it would refuse the data directory or a disk.
// It changes nothing.
func Check(cfg config.Config) (*Preview, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	known, err := Remembered(cfg.Data)
	if err != nil {
		return nil, err
	}
	p := &Preview{}
	setup := Setup{Config: &cfg, Event: func(level, text string) {
		if level == "warn" {
			p.Warnings = append(p.Warnings, text)
		}
	}}
	id, err := setup.prepareIdentity(context.Background())
	if err != nil {
		return nil, err
	}
	if err := checkSameNode(cfg.Process.Running, id); err != nil {
		return nil, err
	}
	p.Founds = known == nil && id.First
	p.MayFound = cfg.Bootstrap.CreateCluster && id.Cluster == "" && setup.isFirstSeed(context.Background(), id)
	if cfg.Bootstrap.KeyFrom != nil { // then no key is created
		if _, err := setup.TakeKey(id); err != nil {
			return nil, err
		}
	}
	if known != nil {
		p.Remembered = id.settings()
	}
	if wire.NeedsMigration(id.Protocol) {
		p.Warnings = append(p.Warnings, migrationWarning(id.Protocol, cfg.Upgrade.Migrate))
	}
	for _, shared := range id.SharedDevices() {
		p.Warnings = append(p.Warnings, shared.String())
	}
	return p, nil
}
