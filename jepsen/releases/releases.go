// Package releases lists the releases of EggsFS and builds their programs from git. The upgrade tests start from them,
// and the benchmarks compare with them.
//
// The table in the upgrade guide is the only list of releases.
package releases

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

const (
	guide          = "docs/guide/upgrade.md"
	shortestCommit = 7 // digits, as git abbreviates
)

var tableRow = regexp.MustCompile(`(?m)^\| ([\d.]+) \| ([0-9a-f]{7,}) \| (\d+) \|$`)

// Release is a released commit.
type Release struct {
	Number   string
	Commit   string
	Protocol int // the newest that it speaks
}

// All returns the releases that the checkout in the folder root knows, from the oldest.
func All(root string) ([]Release, error) {
	path := filepath.Join(root, guide)
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("list the releases: %w", err)
	}
	var all []Release
	for _, cells := range tableRow.FindAllStringSubmatch(string(text), -1) {
		protocol, err := strconv.Atoi(cells[3])
		if err != nil {
			return nil, fmt.Errorf("list the releases: %s: protocol of %s: %w", path, cells[1], err)
		}
		all = append(all, Release{Number: cells[1], Commit: cells[2], Protocol: protocol})
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("list the releases: %s has no table of them", path)
	}
	return all, nil
}

// Find returns the release with a number or commit, or the newest for "last".
func Find(root, name string) (Release, error) {
	all, err := All(root)
	if err != nil {
		return Release{}, err
	}
	if name == "last" {
		return all[len(all)-1], nil
	}
	var known []string
	for _, r := range all {
		abbreviates := len(name) >= shortestCommit && strings.HasPrefix(r.Commit, name)
		if name == r.Number || abbreviates || strings.HasPrefix(name, r.Commit) {
			return r, nil
		}
		known = append(known, r.Number+" ("+r.Commit+")")
	}
	return Release{}, fmt.Errorf("find release %s: there are only %s and last", name, strings.Join(known, ", "))
}

// buildScript gets a commit, a folder for its source and one for its programs. The last appears only when it is
// complete.
const buildScript = `git archive "$1" | tar x -C "$2"
	[ ! -d "$3" ] || exit 0
	rm -rf "$3.new"; cd "$2"; go build -ldflags=-s -o "$3.new/" ./cmd/eggs ./cmd/eggsnode ./cmd/eggsfuse
	[ ! -d cmd/eggss3 ] || go build -C cmd/eggss3 -ldflags=-s -o "$3.new/" .
	mv "$3.new" "$3"`

// Build unpacks the release into source, the absolute path of an empty folder, and returns the folder of its programs.
// They are kept for the next call: below $EGGS_RELEASES, or else in bin/releases of the checkout root.
func (r Release) Build(ctx context.Context, root, source string) (bin string, err error) {
	if err := exec.CommandContext(ctx, "git", "-C", root, "cat-file", "-e", r.Commit+"^{commit}").Run(); err != nil {
		return "", fmt.Errorf("build release %s: git does not have commit %s (%w). If this is a shallow clone, "+
			"get it with: git fetch --unshallow", r.Number, r.Commit, err)
	}
	kept := cmp.Or(os.Getenv("EGGS_RELEASES"), filepath.Join(root, "bin", "releases"))
	bin, err = filepath.Abs(filepath.Join(kept, r.Commit))
	if err != nil {
		return "", fmt.Errorf("build release %s: %w", r.Number, err)
	}
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", buildScript, "build", r.Commit, source, bin)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s in %s: %w: %s", r.Number, source, err, out)
	}
	return bin, nil
}
