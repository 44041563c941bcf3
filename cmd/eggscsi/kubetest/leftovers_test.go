//go:build kubernetes

package kubetest

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// readKeys returns the key files in all Secrets.
func readKeys(t *testing.T) (keys []string) {
	for field := range strings.FieldsSeq(run(t, "kubectl", "get", "secrets", "-A", "-ojsonpath={.items[*].data.key}")) {
		key, err := base64.StdEncoding.DecodeString(field)
		check(t, err)
		keys = append(keys, string(key))
	}
	return keys
}

// decodeList parses a listing of eggs -o json.
func decodeList[T any](t *testing.T, text string) (all []T) {
	check(t, json.Unmarshal([]byte(text), &all))
	return all
}

type keyLine struct{ Name, State string }

func listKeys(t *testing.T) []keyLine {
	return decodeList[keyLine](t, run(t, "eggs", "key", "list", "-ojson"))
}

// After the deletion of all claims and snapshots, nothing of them remains in Kubernetes, in EggsFS or on the host.
func testDeletion(t *testing.T) {
	n := newNamespace(t, "deletion")
	volume := n.claim(claim{name: "data"})
	n.start(pod{name: "a", claim: "data", script: writer})
	n.awaitProgress("a")
	key := keyOf(t, volume)

	n.run("kubectl", "delete", "namespaces", "--selector="+scenarioLabel)
	n.run("kubectl", "delete", "pv", "--selector="+scenarioLabel) // the static ones
	await(t, "the end of the PersistentVolumes", prints("", "kubectl", "get", "pv", "-ojsonpath={.items[*].spec.csi}"))
	n.expect(prints("", "kubectl", "get", "volumesnapshotcontents", "-oname"))
	n.expect(prints("", "eggs", "ls", volumeDir))
	for _, listing := range [][]string{
		{"eggs", "volume", "list"}, {"eggs", "snapshot", "list"}, {"kubectl", "get", "secrets", "-A", "-oname"},
	} {
		if out := n.run(listing...); strings.Contains(out, "pvc-") {
			t.Errorf("%s:\n%s", strings.Join(listing, " "), out)
		}
	}
	revoked := 0
	for _, k := range listKeys(t) {
		if k.Name == volume {
			revoked++
		}
		if strings.HasPrefix(k.Name, "pvc-") && k.State != "revoked" {
			t.Errorf("the key %s is %s", k.Name, k.State)
		}
	}
	if revoked != 1 {
		t.Errorf("the list of keys has %d for %s, want one", revoked, volume)
	}
	n.expect(fails("exit status 5", "eggs", "--key-file="+key, "ls", "/"))
	await(t, "the end of all mounts", fails("exit status 1", "grep", "fuse.eggsfs", "/proc/mounts"))
	await(t, "the end of all mount daemons", func() error {
		if pids := processes("eggsfuse"); pids != nil {
			return fmt.Errorf("the processes %v remain", pids)
		}
		return nil
	})
}

// describeAll returns the objects in which a key must not appear.
func describeAll(t *testing.T) string {
	return run(t, "kubectl", "get", "-A", "-ojson",
		"events,pv,pvc,pods,configmaps,storageclasses,volumesnapshots,volumesnapshotcontents")
}

// No key is in a log, an event, a PersistentVolume or Helm's record of the release, as text or encoded as in a Secret.
func testNoKeys(t *testing.T, keys []string, objects string) {
	texts := map[string]string{
		"the objects before the deletion": objects, "the objects": describeAll(t),
		"the release": run(t, "helm", "get", "all", release, "--namespace="+release),
	}
	for _, pattern := range []string{logDir + "/*.log", podLogs + "/*"} {
		logs, _ := filepath.Glob(pattern) // the patterns are valid
		for _, log := range logs {
			text, err := os.ReadFile(log)
			check(t, err)
			texts[log] = string(text)
		}
	}
	secrets := 0
	for _, key := range keys {
		parts := []string{base64.StdEncoding.EncodeToString([]byte(key))}
		for word := range strings.FieldsSeq(key) {
			if seed, err := base64.StdEncoding.DecodeString(word); err == nil && len(seed) >= 32 {
				parts = append(parts, word, fmt.Sprintf("%x", seed), strings.Trim(fmt.Sprint([]byte(word)), "[]"))
				secrets++
			}
		}
		for name, text := range texts {
			for _, part := range parts {
				if strings.Contains(text, part) {
					t.Errorf("a key is in %s", name)
				}
			}
		}
	}
	if len(keys) < 2 || secrets < len(keys) {
		t.Errorf("found %d secret parts in %d keys", secrets, len(keys))
	}
	t.Logf("searched %d texts for %d keys", len(texts), len(keys))
}

// The chart gives the driver what it needs: the API server has refused no request of the controller or its sidecars,
// and each mount daemon has seen its callers.
func testPermissions(t *testing.T) {
	logs, _ := filepath.Glob(podLogs + "/eggsfs_eggsfs-csi-*") // the pattern is valid
	if len(logs) < 3+len(sidecarNames) {
		t.Fatalf("the driver has the logs %v", logs)
	}
	check(t, fails("exit status 1", append([]string{"grep", "-iE", "-m3", "forbidden|pid namespace"}, logs...)...)())
}
