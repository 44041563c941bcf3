package node

import (
	"context"
	"log/slog"
)

// Preview is what a start would do.
type Preview struct {
	Remembered map[string]string // as by the function of that name, with the given settings applied
	Founds     bool              // a new cluster is created
	Warnings   []string
}

// Check returns what a start with cfg would do, or the error with which it would refuse the data directory or a disk.
// It changes nothing.
func Check(cfg Config) (*Preview, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	known, err := Remembered(cfg.Data)
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, ctx: context.Background(), events: newEvents(slog.New(slog.DiscardHandler))}
	id, err := n.prepareIdentity()
	if err != nil {
		return nil, err
	}
	p := &Preview{Founds: known == nil && id.First}
	if known != nil {
		p.Remembered = id.settings()
	}
	for _, e := range n.events.all() {
		if e.Level == "warn" {
			p.Warnings = append(p.Warnings, e.Text)
		}
	}
	for _, shared := range sharedDevices(id) {
		p.Warnings = append(p.Warnings, shared.String())
	}
	return p, nil
}
