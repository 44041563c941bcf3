package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// saveDiagnostics saves the status and the metrics of a cluster in trouble, as they are now.
func (r *run) saveDiagnostics(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var b strings.Builder
	status, err := r.cluster.Eggs(ctx, "status", "--timeout", "10s")
	fmt.Fprintf(&b, "%s\n%s\n%v\n", name, status, err)
	web := http.Client{Timeout: 5 * time.Second}
	for _, n := range r.cluster.Nodes() {
		resp, err := web.Get("http://" + n.HTTP + "/metrics")
		if err != nil {
			fmt.Fprintf(&b, "%s: %v\n", n.Name(), err)
			continue
		}
		all, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		fmt.Fprintf(&b, "%s: %s %v\n", n.Name(), all, err)
	}
	file := filepath.Join(r.o.Out, "trouble-"+strings.ReplaceAll(name, " ", "-")+".txt")
	if err := os.WriteFile(file, []byte(b.String()), 0o644); err != nil {
		r.say("%v", err)
	}
}

// logTails returns the end of each node's log, for a run that ends without a report.
func (r *run) logTails() string {
	if r.cluster == nil {
		return ""
	}
	var b strings.Builder
	for _, n := range r.cluster.Nodes() {
		fmt.Fprintf(&b, "---- %s\n%s\n", n.Name(), n.LogTail())
	}
	return b.String()
}

// keepLogs moves the logs out of the data directory, which may be deleted.
func keepLogs(out string) {
	logs, _ := filepath.Glob(filepath.Join(out, "data", "*.log"))
	for _, l := range logs {
		_ = os.Rename(l, filepath.Join(out, filepath.Base(l)))
	}
}

// evidence matches the files of a run that the next run in its directory may not overwrite.
var evidence = regexp.MustCompile(
	`^((mnt|node|mirror)\d.*\.log|eggss3\.log|trouble-.*\.txt|not-linearizable-.*\.html|report\.(html|json))$`)

// removeEvidence removes the logs, diagnostics and report of an earlier run.
func removeEvidence(out string) error {
	entries, err := os.ReadDir(out)
	for _, e := range entries {
		if evidence.MatchString(e.Name()) {
			err = errors.Join(err, os.Remove(filepath.Join(out, e.Name())))
		}
	}
	return err
}
