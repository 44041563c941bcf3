package web

import (
	"context"
	"net/http"

	"eggsfs/internal/progress"
)

// redundantParameter makes /readyz describe the cluster too. It is no route of its own, so that a node of an earlier
// release still passes the probe.
const redundantParameter = "redundant"

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	why := s.report.Waiting()
	if why == "" && r.URL.Query().Has(redundantParameter) {
		why = s.missingRedundancy(r.Context())
		s.logRedundancy(why)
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
