package cdc

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

var update = flag.Bool("update", false, "rewrite the answers in testdata")

// scriptRunner runs a script's commands with the model of the shards. It prints the steps and the client's answers.
type scriptRunner struct {
	*testCluster
	model     *namespace
	out       strings.Builder
	mu        sync.Mutex
	snapshots map[string]snapshotVersion // by path, the last one unlinked
	names     map[uint64]string          // of directories, by the path they were made at
	last      *wire.CdcRequest           // what retry sends again
}

// TestScript runs testdata/*.txt: commands, a line, and what they print. The scripts show each transaction's steps.
// -update rewrites the output, for a human to read.
func TestScript(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no scripts", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			old, err := os.ReadFile(file)
			require.NoError(t, err)
			var now string
			synctest.Test(t, func(t *testing.T) { now = runScript(t, string(old)) })
			if now == string(old) {
				return
			}
			if !*update {
				t.Fatalf("%s is another now; -update rewrites it:\n%s", file, now)
			}
			require.NoError(t, os.WriteFile(file, []byte(now), 0o644))
		})
	}
}

type snapshotVersion struct {
	dir    uint64
	name   string
	target uint64
	time   int64
}

func runScript(t *testing.T, script string) string {
	m := newNamespace()
	p := &scriptRunner{
		testCluster: newWorld(t, m), model: m, snapshots: map[string]snapshotVersion{},
		names: map[uint64]string{root: "/"},
	}
	p.after = p.print
	var out strings.Builder
	for block := range strings.SplitSeq(strings.TrimSpace(script), "\n\n") {
		commands, _, _ := strings.Cut(block, "\n----")
		p.out.Reset()
		for line := range strings.SplitSeq(commands, "\n") {
			if line != "" && line[0] != '#' {
				p.command(strings.Fields(line))
			}
		}
		out.WriteString(strings.TrimSpace(commands) + "\n----\n" + p.out.String() + "\n")
	}
	p.after, p.before = nil, nil
	p.checkInvariants()
	return strings.TrimRight(out.String(), "\n") + "\n"
}

func (p *scriptRunner) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(&p.out, format+"\n", args...)
}

// print shows a step that was delivered, and what the shard remembers for it.
func (p *scriptRunner) print(n int, r *wire.ShardRequest) error {
	for _, r := range r.Steps {
		p.print(n, r)
	}
	if len(r.Steps) > 0 {
		return nil
	}
	var all []string
	for _, v := range r.Verbs {
		verb, where := p.verb(v)
		all = append(all, verb+" "+where)
	}
	answer := "ok"
	p.model.mu.Lock()
	reply := p.model.fences[r.Shard].memory[r.Fence.Transaction][r.Fence.Step]
	p.model.mu.Unlock()
	if reply == nil {
		answer = eggs.Stale.String()
	} else if reply.Error != nil {
		answer = eggs.Kind(reply.Error.Kind).String()
	}
	p.printf("  %d.%d/%d %s: %s", r.Fence.Transaction, r.Fence.Step>>8, r.Fence.Step&255, strings.Join(all, ", "), answer)
	return nil
}

func (p *scriptRunner) dir(id uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if name := p.names[id]; name != "" {
		return name
	}
	return "#" + strconv.FormatUint(eggs.InodeID(id).Number(), 10)
}

func (p *scriptRunner) verb(v *wire.Verb) (verb, where string) {
	in := func(dir uint64, name string) string {
		return strings.TrimSuffix(p.dir(dir), "/") + "/" + name
	}
	switch v := v.Verb.(type) {
	case *wire.Verb_CreateDirectory:
		return "CreateDirectory", p.dir(v.CreateDirectory.Id)
	case *wire.Verb_UncreateDirectory:
		return "UncreateDirectory", p.dir(v.UncreateDirectory.Id)
	case *wire.Verb_CreateEdge:
		return "CreateEdge", in(v.CreateEdge.Dir, v.CreateEdge.Name)
	case *wire.Verb_LockEdge:
		return "LockEdge", in(v.LockEdge.Dir, v.LockEdge.Name)
	case *wire.Verb_UnlockEdge:
		verb = "UnlockEdge"
		if v.UnlockEdge.Moved {
			verb = "UnlockEdge(moved)"
		}
		return verb, in(v.UnlockEdge.Dir, v.UnlockEdge.Name)
	case *wire.Verb_RemoveOwner:
		return "RemoveOwner", p.dir(v.RemoveOwner.Dir)
	case *wire.Verb_SetOwner:
		return "SetOwner", p.dir(v.SetOwner.Dir) + " to " + p.dir(v.SetOwner.Owner)
	case *wire.Verb_RestoreOwner:
		return "RestoreOwner", p.dir(v.RestoreOwner.Dir) + " to " + p.dir(v.RestoreOwner.Owner)
	case *wire.Verb_LockDirectory:
		return "LockDirectory", p.dir(v.LockDirectory.Dir)
	case *wire.Verb_UnlockDirectory:
		return "UnlockDirectory", p.dir(v.UnlockDirectory.Dir)
	case *wire.Verb_RemoveEdge:
		return "RemoveEdge", in(v.RemoveEdge.Dir, v.RemoveEdge.Name)
	case *wire.Verb_MakeTransient:
		return "MakeTransient", "#" + strconv.FormatUint(
			eggs.InodeID(v.MakeTransient.File).Number(), 10)
	}
	return "?", ""
}

// split finds a path's directory. A directory that was removed is found by the
// path that it was made at.
func (p *scriptRunner) split(path string) (dir uint64, name string) {
	at := strings.LastIndexByte(path, '/')
	parent, name := path[:at], path[at+1:]
	if parent == "" {
		return root, name
	}
	return p.made(parent), name
}

// made finds the directory that was made last at a path, wherever it is now.
func (p *scriptRunner) made(path string) (dir uint64) {
	for id, made := range p.names {
		if made == path {
			dir = max(dir, id)
		}
	}
	if dir == 0 {
		p.t.Fatalf("no directory %q was made", path)
	}
	return dir
}

// move renames the directory that has a name now; without one it asks for the one that was made there.
func (p *scriptRunner) move(from, to string, noReplace bool) {
	fromDir, a := p.split(from)
	toDir, b := p.split(to)
	target := p.lookup(fromDir, a)
	if target == 0 {
		target = p.made(from)
	}
	r := move(target, fromDir, a, toDir, b)
	r.GetRenameDirectory().NoReplace = noReplace
	p.request(r)
}

func (p *scriptRunner) command(words []string) {
	w := append(words, "", "", "")
	if w[0] == "soon" { // soon COMMAND: while there are preallocated inodes
		time.Sleep(time.Millisecond)
		w = w[1:]
	} else if w[0] != "retry" && !(w[0] == "fall" && w[1] == "") {
		p.quiesce() // what an earlier command left to be logged would be replayed in any order
	}
	switch w[0] {
	case "mkdir":
		dir, name := p.split(w[1])
		reply := p.request(mkdir(dir, name))
		if reply.Error == nil {
			p.names[reply.Id] = w[1]
		}
	case "rmdir":
		dir, name := p.split(w[1])
		p.request(rmdir(dir, name, 0))
	case "rename":
		from, a := p.split(w[1])
		to, b := p.split(w[2])
		p.request(rename(from, a, to, b, w[3] == "noreplace"))
	case "move":
		p.move(w[1], w[2], w[3] == "noreplace")
	case "resurrect": // resurrect A B: the directory that was made as A comes back as B
		dir, name := p.split(w[2])
		p.request(resurrect(p.made(w[1]), dir, name))
	case "collect":
		if err := p.collect(p.made(w[1])); err != nil {
			p.printf("%v", err)
		} else {
			p.printf("ok")
		}
	case "unlink-for-good":
		v := p.snapshots[w[1]]
		p.request(unlink(v.dir, v.name, v.target, v.time))
	case "retry":
		p.send(p.last)
	case "link", "symlink":
		dir, name := p.split(w[1])
		kind := map[string]eggs.InodeKind{"link": eggs.KindFile, "symlink": eggs.KindSymlink}[w[0]]
		id, err := p.link(dir, name, kind)
		p.client(id, err)
	case "unlink":
		dir, name := p.split(w[1])
		target, at, err := p.unlink(dir, name)
		p.snapshots[w[1]] = snapshotVersion{dir, name, target, at}
		p.client(target, err)
	case "settle":
		p.quiesce()
	case "fall": // fall N: the leader fails after the N-th step of the next request
		p.fall(w[1])
	case "lose": // lose N: the reply to the N-th step of the next request is lost
		n, _ := strconv.Atoi(w[1])
		first := p.sent
		p.after = func(at int, r *wire.ShardRequest) error {
			_ = p.print(at, r)
			if at-first == n {
				p.printf("  the reply is lost")
				return errLost
			}
			return nil
		}
	case "late": // late: everything that was ever sent arrives once more
		p.quiesce()
		for _, r := range p.sentSoFar() {
			p.deliver(r)
		}
	case "ls":
		p.list()
	default:
		p.t.Fatalf("no command %q", w[0])
	}
}

func (p *scriptRunner) fall(step string) {
	n, _ := strconv.Atoi(step)
	if n == 0 {
		p.group.lead((p.group.leader + 1) % 3)
		return
	}
	first := p.sent
	p.after = func(at int, r *wire.ShardRequest) error {
		_ = p.print(at, r)
		if at-first == n {
			p.printf("  the leader falls")
			p.group.lead((p.group.leader + 1) % 3)
		}
		return nil
	}
}

func (p *scriptRunner) client(id uint64, err error) {
	if err != nil {
		p.printf("%v", err)
		return
	}
	p.printf("ok #%d", eggs.InodeID(id).Number())
}

func (p *scriptRunner) request(r *wire.CdcRequest) *wire.CdcReply {
	p.last = p.number(r)
	return p.send(r)
}

func (p *scriptRunner) send(r *wire.CdcRequest) *wire.CdcReply {
	reply := p.until(r)
	synctest.Wait() // a preallocated inode may still be under way
	switch {
	case reply.Error != nil:
		p.printf("%v", eggs.Kind(reply.Error.Kind))
	case reply.Replaced != 0:
		p.printf("ok #%d in the place of #%d", eggs.InodeID(reply.Id).Number(),
			eggs.InodeID(reply.Replaced).Number())
	default:
		p.printf("ok #%d", eggs.InodeID(reply.Id).Number())
	}
	return reply
}

// list prints all that there is.
func (p *scriptRunner) list() {
	p.quiesce()
	for line := range strings.SplitSeq(strings.TrimSpace(p.model.dump()), "\n") {
		words := strings.Fields(line)
		for i, word := range words {
			id, name, _ := strings.Cut(word, "/")
			n, err := strconv.ParseUint(id, 16, 64)
			if err != nil || n < root {
				continue
			}
			if words[i] = p.dir(n); name != "" {
				words[i] = strings.TrimSuffix(words[i], "/") + "/" + name
			}
		}
		p.printf("%s", strings.Join(words, " "))
	}
}
