package main

import (
	"strings"
	"testing"

	"eggsfs/cmd/eggs/internal/cli"
)

// putInBlocks writes a file that is too long to be stored in a shard.
func (s site) putInBlocks(name string) { s.put(name, strings.Repeat("content ", 8<<10)) }

func (s site) lose(name string) { s.w.LoseContent(s.c, s.attr("/v/"+name).ID, true) }

// TestSnapshotWithLostFile: such a snapshot was listed like any other, and its restore replaced a good file.
func TestSnapshotWithLostFile(t *testing.T) {
	s := newSite(t, 0xa)
	s.putInBlocks("f")
	s.putInBlocks("intact")
	s.run(cli.ExitOK, "snapshot make /v old")
	s.lose("f")
	s.put("f", "good")
	s.run(cli.ExitOK, "snapshot list", "! old of /v has lost 1 file")
	s.run(cli.ExitOK, "snapshot list --lost", "has lost 1 file /v/f")
	s.run(cli.ExitOK, "snapshot list --lost -o json", `"lost_files": 1, "lost": [ { "path": "/v/f" } ]`)
	s.withNewKey("tenant", "--role client --volume /v").run(cli.ExitOK, "snapshot list --lost", "has lost 1 file /f")

	s.put("intact", "changed")
	code, out := runCommand(t, append(strings.Fields("snapshot restore /v old"), s.flags...))
	if code != cli.ExitPartly || !strings.Contains(out, "its content is lost") || strings.Contains(out, "gc --now") {
		t.Errorf("exit code %d, want the lost file, and no advice to erase the former state:\n%s", code, out)
	}
	s.output("cat /v/f", "good")
}

// TestRestoreNamesPolicies: a restore kept an intruder's policies, and said nothing.
func TestRestoreNamesPolicies(t *testing.T) {
	s := newCommandScript(t)
	for _, line := range []string{"mkdir /p /p/d", "policy set /p snapshot=2d", "snapshot make /p/d s"} {
		s.run(cli.ExitOK, line)
	}
	s.output("-q snapshot restore --dry-run /p/d s", "")
	s.run(cli.ExitOK, "policy set /p/d snapshot=0")
	s.run(cli.ExitOK, "policy set /p files=changeable")
	s.run(cli.ExitOK, "snapshot restore --dry-run /p/d s", "/p/d: the policy snapshot=0", "would be reset to")
	s.run(cli.ExitOK, "snapshot restore /p/d s", "is reset to", "/p: the policy files=changeable stays")
	s.run(cli.ExitOK, "snapshot restore /p/d s -o json", `"path": "/p", "present": "files=changeable"`, `"restored": false } ]`)
	if own := s.attr("/p/d").Policies.GetSnapshot(); own != nil {
		t.Errorf("the tag %v has stayed", own)
	}
}

// TestPromoteWithLostFile: the refusal leaves the volume a replica, and --force names the file.
func TestPromoteWithLostFile(t *testing.T) {
	a, b := newSite(t, 0xa), newSite(t, 0xb)
	a.putInBlocks("f")
	b.run(cli.ExitOK, "mirror follow /v "+a.source)
	b.run(cli.ExitOK, "mirror run /v --once"+a.key)
	b.lose("f")
	b.run(cli.ExitFailure, "mirror verify /v"+a.key, "/v/f: content: readable at the source, lost at the replica")
	b.run(cli.ExitOK, "snapshot list /v", "failed-mirror-verify")
	b.run(cli.ExitFailure, "mirror promote /v", `cannot read 1 file of its last round: "/f"`, "--force")
	b.run(cli.ExitFailure, "mkdir /v/d", "read-only")
	b.run(cli.ExitOK, "mirror promote --force /v", "/v/f: the replica cannot read the version of that round")
	b.run(cli.ExitOK, "mkdir /v/d")
}
