package cli

import (
	"errors"
	"strings"

	"eggsfs/cmd/eggs/internal/nodeaddr"
)

// AddressesFlag is a list of nodes as people write it: with spaces, or without the default port. It has HOST:PORT of
// each, with commas between them.
type AddressesFlag string

func (a *AddressesFlag) Type() string   { return "string" }
func (a *AddressesFlag) String() string { return string(*a) }

func (a *AddressesFlag) Set(text string) error {
	all := nodeaddr.Parse(text)
	if len(all) == 0 {
		return errors.New("it names no node")
	}
	*a = AddressesFlag(strings.Join(all, ","))
	return nil
}
