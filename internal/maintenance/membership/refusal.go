package membership

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/repair"
)

// Reason is why a change is refused.
type Reason int

// The reasons of a Refusal.
const (
	NoCoordinator     Reason = iota + 1 // the coordinator has no leader
	NoMajority                          // some groups can't answer
	TooFewNodes                         // the other nodes can't hold the voters of each group
	HoldsReplicas                       // the node is still a member of groups
	HoldsBlocks                         // files have blocks on the disk
	NeedsRetiredDisks                   // files depend on the retired disks of a node that is down
	StillResponds                       // a node that responds is not lost
	LosesMajority                       // a group could never be repaired
	LosesFiles                          // files would have too few blocks left
	BlocksRebuild                       // files could not be rebuilt while other disks are down
	FilesNotCounted                     // it is unknown which files would be lost
	PutsFilesAtRisk                     // the other nodes can't hold the stored bytes safely
)

// Refusal is the error of a change that is not safe. Nothing was changed.
type Refusal struct {
	Reason  Reason
	Subject string // the id of the node or disk that Detail is about; "" if it is about the cluster
	Detail  string // for people
	Cause   error  // a Kind, or the error that prevented a check
}

func (r *Refusal) Error() string { return r.Detail }
func (r *Refusal) Unwrap() error { return r.Cause }

// refuse returns a Refusal of Kind Conflict.
func refuse(reason Reason, subject fmt.Stringer, format string, a ...any) error {
	return &Refusal{Reason: reason, Subject: subject.String(), Detail: fmt.Sprintf(format, a...), Cause: eggs.Conflict}
}

// OutageText says what makes the cluster unavailable and what to do, as the end of a sentence. It is "" if the cluster
// is available.
func OutageText(st *client.ClusterStatus) string {
	for _, p := range st.Problems {
		if p.Unavailable {
			return ": " + p.What + "; " + p.Doing
		}
	}
	return ""
}

// FilesText describes a number of files and their size.
func FilesText(t repair.Tally) string {
	if t.Files == 1 {
		return fmt.Sprintf("1 file (%s)", humanize.IBytes(t.Bytes))
	}
	return fmt.Sprintf("%d files (%s)", t.Files, humanize.IBytes(t.Bytes))
}

// examplesText names the first few of some files, as the end of a sentence.
func examplesText(files []eggs.InodeID) string {
	const shown = 3 // enough to recognize them in the output of 'eggs explain'
	if len(files) == 0 {
		return ""
	}
	var ids []string
	for _, id := range files[:min(len(files), shown)] {
		ids = append(ids, id.String())
	}
	return ", such as " + strings.Join(ids, ", ")
}
