// Package ranking merges the load reports of all clients into the rows of "eggs top --by". It does no I/O.
package ranking

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/model/actor"
	"eggsfs/internal/model/load"
	"eggsfs/wire"
)

// By is what a row stands for.
type By string

// The values of By. Outside of jobs, ByJob has a row for each user and program.
const (
	ByJob    By = "job"
	ByUser   By = "user"
	ByClient By = "client"
	ByVolume By = "volume"
)

// Row is the load of one job, user, client or volume.
type Row struct {
	Client *Client      `json:"client,omitempty"`
	Volume eggs.InodeID `json:"-"`                // as in load.Key
	Path   string       `json:"volume,omitempty"` // of Volume; for the caller to set
	Others bool         `json:"others,omitempty"` // it is the load that clients have not attributed

	// Who has a share in it, the heaviest first.
	Jobs     []string `json:"jobs"`
	Users    []uint32 `json:"users"`
	Programs []string `json:"programs"`
	Hosts    []string `json:"hosts"`

	Ops      float64 `json:"ops_per_second"`
	Read     float64 `json:"read_bytes_per_second"`
	Written  float64 `json:"written_bytes_per_second"`
	InFlight float64 `json:"in_flight"` // the mean number of operations in progress
}

func (r *Row) weight() float64 {
	ops := r.Ops
	if r.Client != nil {
		ops = max(ops, r.Client.Requests)
	}
	return load.Weight(ops, r.Read+r.Written)
}

// Rank returns the rows that have any load, the heaviest first.
func Rank(by By, before, after Sample) []Row {
	groups := map[groupKey]*group{}
	groupOf := func(k groupKey) *group {
		if groups[k] == nil {
			groups[k] = newGroup(k)
		}
		return groups[k]
	}
	for _, c := range clientsOf(before, after) {
		if by == ByClient && c.Requests > 0 {
			groupOf(groupKey{client: c}).hosts[c.machine()] = 0
		}
		for _, m := range c.report.GetRows() {
			groupOf(by.keyOf(c, m)).add(c, m)
		}
	}
	rows := []Row{}
	for _, g := range groups {
		g.Jobs, g.Users, g.Programs, g.Hosts = ranked(g.jobs), ranked(g.users), ranked(g.programs), ranked(g.hosts)
		rows = append(rows, g.Row)
	}
	slices.SortFunc(rows, func(a, b Row) int {
		return cmp.Or(cmp.Compare(b.weight(), a.weight()), cmp.Compare(b.InFlight, a.InFlight))
	})
	return rows
}

// groupKey identifies a row. That of the row Others is zero.
type groupKey struct {
	client *Client
	load.Key
}

func (by By) keyOf(c *Client, m *wire.LoadRow) (k groupKey) {
	switch who := actor.FromWire(m.Actor); {
	case by == ByClient:
		k.client = c
	case by == ByVolume:
		k.Volume = eggs.InodeID(m.Volume)
	case by == ByUser:
		k.Actor.UID, k.Actor.HasUID = who.UID, who.HasUID
	case actor.IsUnit(who.Job):
		k.Actor = actor.Actor{Job: who.Job, UID: who.UID, HasUID: who.HasUID}
	case who.Job != "":
		k.Actor.Job = who.Job
	default:
		k.Actor = who
	}
	return k
}

// group is a row with the weights of those who have a share in it.
type group struct {
	Row
	jobs, programs, hosts map[string]float64
	users                 map[uint32]float64
}

func newGroup(k groupKey) *group {
	return &group{
		Client: k.client, Volume: k.Volume, Others: k == groupKey{},
		jobs: map[string]float64{}, programs: map[string]float64{}, hosts: map[string]float64{},
		users: map[uint32]float64{},
	}
}

// add counts a row of a client's report.
func (g *group) add(c *Client, m *wire.LoadRow) {
	seconds := time.Duration(c.report.IntervalNs).Seconds()
	ops, read, written := float64(m.Ops)/seconds, float64(m.ReadBytes)/seconds, float64(m.WrittenBytes)/seconds
	g.Ops += ops
	g.Read += read
	g.Written += written
	g.InFlight += float64(m.BusyNs) / float64(c.report.IntervalNs)

	who, weight := actor.FromWire(m.Actor), load.Weight(ops, read+written)
	g.hosts[c.machine()] += weight
	if who.Job != "" {
		g.jobs[who.Job] += weight
	}
	if who.Program != "" {
		g.programs[who.Program] += weight
	}
	if who.HasUID {
		g.users[who.UID] += weight
	}
}

// ranked returns the keys, the heaviest first. The result is not nil.
func ranked[K cmp.Ordered](weights map[K]float64) []K {
	keys := slices.AppendSeq([]K{}, maps.Keys(weights))
	slices.SortFunc(keys, func(a, b K) int { return cmp.Or(cmp.Compare(weights[b], weights[a]), cmp.Compare(a, b)) })
	return keys
}
