package client_test

import (
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/fstest"
	"eggsfs/internal/testing/memcluster"
)

// TestSuite runs the contract of client.API, which every implementation must keep, between two clients of one cluster.
func TestSuite(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	fstest.Suite(t, w.Client(), w.Client())
}

// TestSuiteInVolume runs the same contract with a confined key, whose requests the nodes restrict.
func TestSuiteInVolume(t *testing.T) {
	w := memcluster.New(t, memcluster.Config{})
	volume := memcluster.MakeVolume(t, w.Client(), eggs.Root, "volume", nil)
	fstest.Suite(t, w.ConfinedClient(volume, client.Options{}), w.ConfinedClient(volume, client.Options{Lease: true}))
}
