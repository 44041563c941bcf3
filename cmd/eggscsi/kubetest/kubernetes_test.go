//go:build kubernetes

package kubetest

import (
	"os"
	"testing"
)

// installed exists once the sandbox is ready, so that the test can run again in one that was kept.
const installed = configDir + "/installed"

type scenario struct {
	name string
	test func(*testing.T)
}

// independentScenarios run at the same time.
var independentScenarios = []scenario{
	{"killed-daemon", testKilledDaemon},
	{"guide", testGuide},
	{"shared-claim", testSharedClaim},
	{"killed-writer", testKilledWriter},
	{"isolation", testIsolation},
	{"refusals", testRefusals},
	{"read-only", testReadOnly},
	{"static-volumes", testStaticVolumes},
	{"expansion", testExpansion},
	{"snapshots", testSnapshots},
	{"statistics", testStatistics},
	{"gateway", testGateway},
	{"host-network", testHostNetwork},
}

// disruptiveScenarios affect all pods, and run one after the other.
var disruptiveScenarios = []scenario{
	{"deleted-node", testDeletedNode},
	{"rollouts", testRollouts},
	{"upgrade", testUpgrade},
	{"deleted-mounter", testDeletedMounter},
	{"kubelet-restart", testKubeletRestart},
	{"crashed-host", testCrashedHost},
	{"scaling", testScaling},
	{"replaced-hosts", testReplacedHosts},
	{"degraded-start", testDegradedStart},
	{"restore", testRestore},
	{"key-rotation", testKeyRotation},
	{"reinstall", testReinstall},
}

// TestKubernetes installs the chart in a real Kubernetes, and uses it as the guide describes.
func TestKubernetes(t *testing.T) {
	t.Cleanup(func() {
		if t.Failed() {
			state, _ := try("", "kubectl", "--namespace="+release, "get", "pods,events") // the API server may be down
			t.Log(state)
		}
	})
	if _, err := os.Stat(installed); err != nil {
		startKubernetes(t)
		installRelease(t)
		check(t, writeFile(installed, ""))
	}
	t.Run("use", func(t *testing.T) {
		for _, s := range independentScenarios {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				s.test(t)
			})
		}
	})
	keys := readKeys(t) // a rotation replaces them
	t.Run("disrupt", func(t *testing.T) {
		for _, s := range disruptiveScenarios {
			t.Run(s.name, s.test)
		}
	})
	t.Run("end", func(t *testing.T) {
		keys, objects := append(keys, readKeys(t)...), describeAll(t)
		t.Run("deletion", testDeletion)
		t.Run("no-keys", func(t *testing.T) { testNoKeys(t, keys, objects) })
		t.Run("permissions", testPermissions)
		t.Run("migration", testMigration) // last, since it replaces the cluster
	})
}
