package main

import (
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
)

// TestAddresses: what eggsfuse takes as an address, eggs takes too; without a port it once dialled none.
func TestAddresses(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1":                  "10.0.0.1:3447",
		" node1 , 10.0.0.2:4000,\r": "node1:3447,10.0.0.2:4000",
		"::1,[::1],[::1]:5":         "[::1]:3447,[::1]:3447,[::1]:5",
	} {
		var a cli.AddressesFlag
		if err := a.Set(text); err != nil || a.String() != want {
			t.Errorf("%q is %q, %v; want %q", text, a, err, want)
		}
	}
	if a := cli.AddressesFlag("x"); a.Set(" ,") == nil || a != "x" {
		t.Errorf("no address is %q", a)
	}
	t.Setenv("EGGS_CLUSTER", "\"10.0.0.1\"\r")
	if f := newRoot(&cli.Options{}).PersistentFlags().Lookup("cluster"); f.DefValue != "10.0.0.1:3447" {
		t.Errorf("the default is %q", f.DefValue)
	}
}
