package web

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"eggsfs/internal/progress"
	"eggsfs/wire"
)

// Parameters of /readyz. They are no routes of their own, so that a node of an earlier release still passes the probe.
const (
	redundantParameter = "redundant" // the cluster must be able to spare any node
	disksParameter     = "disks"     // the same, but only until it has recovered from this node's bad disks
)

// recountTime is longer than the shards take to count the files on a disk that has failed.
const recountTime = time.Minute

// diskRecovery remembers whether the cluster has recovered from this node's bad disks. They may stay for months, during
// which the stop of another node must not make this one unready.
type diskRecovery struct {
	mu        sync.Mutex
	bad       []uint64
	since     time.Time // of the last addition to bad
	recovered bool
	lost      bool // a disk has lost blocks, and may look healthy before they are rebuilt
}

// check returns the result of missing while the recovery lasts, and otherwise "".
func (r *diskRecovery) check(st *wire.NodeStatus, missing func() string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	bad := badDisks(st)
	r.lost = r.lost && !r.recovered || slices.ContainsFunc(st.GetDisks(), (*wire.DiskStatus).GetLostBlocks)
	if slices.ContainsFunc(bad, func(id uint64) bool { return !slices.Contains(r.bad, id) }) {
		r.since, r.recovered = time.Now(), false
	}
	if r.bad = bad; r.recovered || len(bad) == 0 && !r.lost {
		return ""
	}
	why := missing()
	r.recovered = why == "" && time.Since(r.since) >= recountTime
	return why
}

// badDisks lists the disks of a node whose blocks may be unavailable.
func badDisks(st *wire.NodeStatus) (ids []uint64) {
	for _, d := range st.GetDisks() {
		if d.Error != "" || d.HungNs > 0 || d.LostBlocks {
			ids = append(ids, d.Id)
		}
	}
	for _, d := range st.GetFacts().GetDisks() {
		if d.Node == st.Id && (d.Retired || d.Absent) {
			ids = append(ids, d.Id)
		}
	}
	return ids
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	why := s.report.Waiting()
	missing := func() string {
		why := s.missingRedundancy(r.Context())
		s.logRedundancy(why)
		return why
	}
	switch query := r.URL.Query(); {
	case why != "":
	case query.Has(redundantParameter):
		why = missing()
	case query.Has(disksParameter):
		why = s.recovery.check(s.report.NodeStatus(), missing)
	}
	if why != "" {
		http.Error(w, "not ready: "+why, http.StatusServiceUnavailable)
		return
	}
	_, _ = w.Write([]byte("ready\n"))
}

func (s *Server) missingRedundancy(ctx context.Context) string {
	st, err := s.cluster()
	if err != nil {
		return "the cluster's status could not be read: " + err.Error()
	}
	ctx, cancel := progress.WithTimeout(ctx, askTimeout)
	defer cancel()
	return s.report.MissingRedundancy(ctx, st)
}

// logRedundancy logs each change of the reason, since the kubelet reports only a probe's status code.
func (s *Server) logRedundancy(why string) {
	last := s.lacking.Swap(&why)
	switch {
	case last != nil && *last == why:
	case why == "":
		s.log.Info("the probe of redundancy succeeds")
	default:
		s.log.Info("the probe of redundancy fails: " + why)
	}
}
