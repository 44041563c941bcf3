package node

import (
	"context"
	"errors"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/blockd"
	"eggsfs/eggs"
	"eggsfs/internal/metrics"
	"eggsfs/internal/model/load"
	"eggsfs/internal/node/outages"
	"eggsfs/wire"
)

// stats are what a node counts about its own work. The zero value is ready, and safe for concurrent use.
type stats struct {
	requests requests
	commits  commitStats // of entries that this node proposed
	minutes  minutes
	calls    callTimes
	outages  outages.Record
	clients  atomic.Int64 // that follow the routes here

	loads    load.Store // as the clients report them
	refusals load.Refusals

	clientKeys atomic.Int64 // that clients' queries have read
}

func (s *stats) countKeys(ctx context.Context, keys int) {
	if from := wire.OriginOf(ctx); from != nil && from.Hello.GetNode() == 0 {
		s.clientKeys.Add(int64(keys))
	}
}

// method is what a request to the metadata asks for, by the name of its message, such as lookup.
type method struct {
	name   string
	change bool
}

// methods are all of them. A request's place in the list follows from the type of its choice.
var methods, placeOf = listMethods()

// epochSteps is how many kinds an EpochStep has. Their places follow that of steps.
var epochSteps = len(wire.EpochStep_Kind_name)

func listMethods() (all []method, placeOf map[reflect.Type]int) {
	placeOf = map[reflect.Type]int{nil: 0}
	all = []method{{"steps", true}} // what the coordinator has a shard do for several transactions together
	for kind := range epochSteps {
		all = append(all, method{"epoch_" + strings.ToLower(wire.EpochStep_Kind(kind).String()), true})
	}
	add := func(m proto.Message, choice string, change bool) {
		r := m.ProtoReflect()
		fields := r.Descriptor().Oneofs().Get(0).Fields()
		for i := range fields.Len() {
			f := fields.Get(i)
			r.Set(f, r.NewField(f))
			placeOf[reflect.TypeOf(reflect.ValueOf(m).Elem().FieldByName(choice).Interface())] = len(all)
			all = append(all, method{nameOf(m, f), change})
		}
	}
	add(&wire.ShardQuery{}, "Query", false)
	add(&wire.Verb{}, "Verb", true)
	add(&wire.CdcQuery{}, "Query", false)
	add(&wire.CdcRequest{}, "Op", true)
	return all, placeOf
}

// nameOf returns a method's name. The coordinator has some methods by the names of a shard's.
func nameOf(m proto.Message, f protoreflect.FieldDescriptor) string {
	switch m.(type) {
	case *wire.CdcQuery, *wire.CdcRequest:
		return "cdc_" + string(f.Name())
	}
	return string(f.Name())
}

// maxMethods is at least len(methods).
const maxMethods = 160

// requests measures those to shards and to the coordinator, by method.
type requests struct {
	took   [maxMethods]metrics.Durations // by place in methods
	failed [maxMethods]atomic.Uint64
}

// methodOf returns the place of a request's method, or -1 if it is not one to the metadata. Several changes in one
// request count as the last of them.
func methodOf(req wire.Message) int {
	switch r := req.(type) {
	case *wire.ShardQuery:
		return placeOf[reflect.TypeOf(r.Query)]
	case *wire.ShardRequest:
		if r.Epoch != nil && r.Epoch.Kind >= 0 && int(r.Epoch.Kind) < epochSteps {
			return 1 + int(r.Epoch.Kind)
		}
		if len(r.Verbs) == 0 {
			return 0
		}
		return placeOf[reflect.TypeOf(r.Verbs[len(r.Verbs)-1].Verb)]
	case *wire.CdcQuery:
		return placeOf[reflect.TypeOf(r.Query)]
	case *wire.CdcRequest:
		return placeOf[reflect.TypeOf(r.Op)]
	}
	return -1
}

// count counts a request that is over.
func (r *requests) count(ctx context.Context, method int, took time.Duration, reply wire.Message, err error) {
	r.took[method].Observe(took)
	if method >= 1 && method <= epochSteps {
		return // one failed attempt would count in each shard. It has its own metric, and fails its requests
	}
	kind := eggs.KindOf(err)
	if a, ok := reply.(interface{ GetError() *wire.Error }); ok && err == nil {
		refusal := a.GetError()
		if refusal == nil {
			return
		}
		kind = eggs.Kind(refusal.Kind)
		name := methods[method].name
		if kind == eggs.NoSpace && (name == "initiate_span" || name == "lease_blocks") {
			return // too few disks have space for the span, and the client makes a narrower one
		}
	} else if err == nil {
		return
	}
	if metrics.IsFailure(kind) && !errors.Is(ctx.Err(), context.Canceled) { // else the caller gave up
		r.failed[method].Add(1)
	}
}

// work is what a node has done since its start.
type work struct {
	queries, changes      metrics.Counts
	failed, read, written uint64
}

func (s *stats) workDone(blocks *blockd.Server) (w work) {
	for i, m := range methods {
		to := &w.queries
		if m.change {
			to = &w.changes
		}
		s.requests.took[i].Add(to)
		w.failed += s.requests.failed[i].Load()
	}
	for _, d := range blocks.Stats() {
		w.read += d.BytesOut
		w.written += d.BytesIn
	}
	return w
}

// countCommit counts an entry that this node proposed.
func (s *stats) countCommit(took time.Duration, err error) {
	s.commits.took.Observe(took)
	if err != nil && metrics.IsFailure(eggs.KindOf(err)) {
		s.commits.failed.Add(1)
	}
}

// addWork puts into a status what the node and its disks have done.
func (s *stats) addWork(st *wire.NodeStatus, blocks *blockd.Server) {
	w, commits := s.workDone(blocks), s.commits.took.Counts()
	st.Work = &wire.Work{
		Time: time.Now().UnixNano(), Queries: durations(&w.queries), Changes: durations(&w.changes), Failed: w.failed,
		Read: w.read, Written: w.written, Commits: durations(&commits), Clients: uint32(max(s.clients.Load(), 0)),
	}
	of := map[uint64]*wire.DiskWork{}
	for _, d := range blocks.Stats() {
		of[uint64(d.Disk)] = &wire.DiskWork{
			Reads: d.Calls.Reads, ReadMicroseconds: uint64(d.Calls.ReadTime.Microseconds()),
			Writes: d.Calls.Writes, WriteMicroseconds: uint64(d.Calls.WriteTime.Microseconds()),
			Read: d.BytesOut, Written: d.BytesIn,
		}
	}
	for _, d := range st.Disks {
		d.Work = of[d.Id]
		d.CallNs = int64(s.calls.mean(eggs.DiskID(d.Id)))
	}
}

func durations(c *metrics.Counts) *wire.Durations {
	return &wire.Durations{Microseconds: uint64(c.Sum.Microseconds()), Counts: c.Trimmed()}
}

// classOf returns the name of a disk's class, as the flags have it.
func classOf(class uint8) string {
	switch class {
	case eggs.ClassHDD:
		return "hdd"
	case eggs.ClassFlash:
		return "flash"
	}
	return ""
}

// commitStats counts the entries that a node has proposed.
type commitStats struct {
	took   metrics.Durations
	failed atomic.Uint64
}
