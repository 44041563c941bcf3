package arch

import (
	"regexp"
	"testing"
)

// TestModuleCanBeInstalled: 'go install' refuses a published module that has one of these directives. So raft and
// memberlist stay below the releases that need go-metrics 0.7, which lacks a package that raft-boltdb imports.
func TestModuleCanBeInstalled(t *testing.T) {
	if line := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).FindString(read(t, "go.mod")); line != "" {
		t.Errorf("go.mod has %q", line)
	}
}

// TestSameLibraries keeps the modules at the same versions. One small library that differs has everything above it
// compiled and linted twice, which takes minutes.
func TestSameLibraries(t *testing.T) {
	required := regexp.MustCompile(`(?m)^\t(\S+) (v\S+)`)
	versions, shared := map[string]string{}, 0
	for _, file := range []string{"go.mod", "cmd/eggss3/go.mod", "cmd/eggscsi/go.mod"} {
		for _, m := range required.FindAllStringSubmatch(read(t, file), -1) {
			if other, ok := versions[m[1]]; ok {
				if shared++; other != m[2] {
					t.Errorf("%s is %s in another go.mod, and %s in %s", m[1], other, m[2], file)
				}
			}
			versions[m[1]] = m[2]
		}
	}
	if shared == 0 {
		t.Error("no library was found in two modules")
	}
}
