package mounts

import (
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/wire"
)

// The properties of concurrent mounts. Each violation names one.
const (
	oneWinner      = "one winner"
	takenExists    = "a taken name exists"
	oneHolder      = "one lock holder"
	dataFollows    = "data follows the lock"
	fenced         = "a stalled holder is fenced"
	directoryStays = "a writer's directory stays"
	currentPath    = "changes follow the path"
	bytesKept      = "acknowledged bytes are kept"
	oneVersion     = "a reader sees one version"
	writesInOrder  = "a rank reads all earlier writes"
	oneFile        = "all names are one file"
	exactCount     = "the link count is exact"
	unrelatedStays = "an unrelated file stays as it is"
	boundedWait    = "nobody waits past an eviction"
	noRegistration = "no registration is left"
	noError        = "calls of a live mount succeed"
	cheapNames     = "commits of tar"
	consistent     = "the cluster is consistent"
)

// idleTime is how long a mount takes to end its registrations, also those that only a heartbeat tells it of. After it a
// shard gives delegations again.
const idleTime = 12 * time.Second

// abandonedTime is when a leader has evicted a dead client that is in nobody's way.
const abandonedTime = time.Hour + time.Minute

// observed checks the result of a call by the observer. These are made between rounds.
func (s *scenario) observed(err error) { s.require(err == nil, consistent, "the observer: %v", err) }

// find returns what the cluster has under a path. Its target is 0 if there is nothing.
func (s *scenario) find(name string) (e client.Entry) {
	if name == "/" {
		return client.Entry{Target: eggs.Root}
	}
	if dir := s.find(path.Dir(name)).Target; dir != 0 {
		var err error
		if e, err = s.observer.Lookup(s.t.Context(), dir, path.Base(name)); !errors.Is(err, eggs.NotExist) {
			s.observed(err)
		}
	}
	return e
}

func (s *scenario) makeDir(name string) eggs.InodeID {
	dir := s.find(path.Dir(name)).Target
	a, err := s.observer.Mkdir(s.t.Context(), dir, path.Base(name), client.CreateOptions{Mode: 0o755})
	s.observed(err)
	return a.ID
}

func (s *scenario) makeFile(name, data string) {
	dir := s.find(path.Dir(name)).Target
	w, err := s.observer.Create(s.t.Context(), dir, path.Base(name), client.CreateOptions{Mode: 0o644})
	if err == nil {
		_, err = io.WriteString(w, data)
	}
	if err == nil {
		_, err = w.Close(s.t.Context())
	}
	s.observed(err)
}

// content returns the bytes of a file, and none for anything else.
func (s *scenario) content(id eggs.InodeID) string {
	if id == 0 || id.Kind() != eggs.KindFile {
		return ""
	}
	r, err := s.observer.Open(s.t.Context(), id)
	if s.observed(err); err != nil {
		return ""
	}
	defer r.Close()
	data, err := io.ReadAll(io.NewSectionReader(r, 0, r.Size()))
	s.observed(err)
	return string(data)
}

// past returns the contents of all versions of a name, unfinished ones too.
func (s *scenario) past(name string) string {
	versions, err := s.observer.Versions(s.t.Context(), s.find(path.Dir(name)).Target, path.Base(name))
	if !errors.Is(err, eggs.NotExist) {
		s.observed(err)
	}
	var all []string
	for _, v := range versions {
		all = append(all, s.content(v.Target))
	}
	return strings.Join(all, " ")
}

// isUnfinished reports whether "eggs undelete --unfinished" lists a file that was to get a path.
func (s *scenario) isUnfinished(name string) (found bool) {
	s.observed(s.observer.Unfinished(s.t.Context(), s.find(path.Dir(name)).Target, func(f client.UnfinishedFile) error {
		found = found || f.Name == path.Base(name) && f.Size > 0
		return nil
	}))
	return found
}

// checkRegistrations checks that only dead mounts are registered, and reports whether any is.
func (s *scenario) checkRegistrations() (some bool) {
	for _, id := range s.cluster.shards() {
		ans, err := s.observer.Query(s.t.Context(), &wire.ShardQuery{
			Shard: uint32(id), Query: &wire.ShardQuery_ListRegistrations{ListRegistrations: &wire.ListRegistrations{}},
		})
		s.observed(err)
		for _, r := range ans.GetListRegistrations().GetRegistrations() {
			some = true
			s.require(slices.Contains(s.dead, client.ClientID(r.Id.Client)), noRegistration, "an idle client has %v", r)
		}
	}
	return some
}

// checkEnd checks that nothing is left of the processes, and that the shards keep their invariants.
func (s *scenario) checkEnd() {
	time.Sleep(idleTime)
	if _, cheap := s.cluster.(*memoryCluster); s.checkRegistrations() && cheap { // an hour of real nodes takes minutes
		time.Sleep(abandonedTime)
		s.require(!s.checkRegistrations(), noRegistration, "a dead client is still registered after %v", abandonedTime)
	}
	for _, m := range s.machines {
		if m.fs.Stats().Files > 0 {
			time.Sleep(2 * time.Minute) // a placeholder waits that long for the OPEN that may follow its lookup
		}
		n := m.fs.Stats().Files
		s.require(n == 0, consistent, "%s has state for %d files, but none is open", m.host, n)
	}
	for _, id := range s.cluster.shards() {
		ans, err := s.observer.Query(s.t.Context(), &wire.ShardQuery{
			Shard: uint32(id), Query: &wire.ShardQuery_CheckShard{CheckShard: &wire.CheckShard{}},
		})
		s.observed(err)
		faults := ans.GetCheckShard().GetFaults()
		s.require(len(faults) == 0, consistent, "shard %d: %v", id, faults)
	}
}
