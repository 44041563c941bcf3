package main

import (
	"errors"
	"strings"

	"eggsfs/cmd/eggs/internal/nodeaddr"
)

// addressesFlag is a list of nodes as people write it: with spaces, or without the default port. It has HOST:PORT of
// each, with commas between them.
type addressesFlag string

func (a *addressesFlag) Type() string   { return "string" }
func (a *addressesFlag) String() string { return string(*a) }

func (a *addressesFlag) Set(text string) error {
	all := nodeaddr.Parse(text)
	if len(all) == 0 {
		return errors.New("it names no node")
	}
	*a = addressesFlag(strings.Join(all, ","))
	return nil
}
