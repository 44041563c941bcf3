package gateway

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"eggsfs/eggs"
	"eggsfs/internal/model/retention"
)

// versioning is a time in which a bucket keeps versions, or pauses that.
type versioning struct {
	Status types.BucketVersioningStatus `json:"status"`
	Since  eggs.Time                    `json:"since,omitempty"` // 0: since the file that says so was made
}

// versioningMost bounds how many changes of versioning a bucket remembers. Beyond it the second oldest time counts to
// the oldest.
const versioningMost = 100

// date says when the newest change of versioning was, by the cluster's clock.
func (s *settings) date(made eggs.Time) {
	if n := len(s.Versioning); n > 0 && s.Versioning[n-1].Since == 0 {
		s.Versioning[n-1].Since = made
	}
}

// versioningAt returns whether the bucket kept versions at a time; "": versioning had not been switched on yet.
func (s *settings) versioningAt(t eggs.Time) types.BucketVersioningStatus {
	for _, v := range slices.Backward(s.Versioning) {
		if v.Since <= t {
			return v.Status
		}
	}
	return ""
}

// versioningNow returns whether the bucket keeps versions; "": versioning was never switched on.
func (s *settings) versioningNow() types.BucketVersioningStatus {
	if n := len(s.Versioning); n > 0 {
		return s.Versioning[n-1].Status
	}
	return ""
}

// GetBucketVersioning returns whether the bucket keeps versions.
func (g *Gateway) GetBucketVersioning(ctx context.Context, name string) (
	out s3response.GetBucketVersioningOutput, err error,
) {
	s, err := g.set(ctx, name)
	if err != nil {
		return out, err
	}
	if status := s.versioningNow(); status != "" {
		out.Status = &status
	}
	return out, nil
}

// errKeepsNothing is the error of versioning where there would be no versions.
var errKeepsNothing = s3err.APIError{
	Code: "InvalidBucketState", HTTPStatusCode: http.StatusConflict,
	Description: "The snapshot policy of the bucket's directory keeps nothing that is deleted or replaced. " +
		"Whoever runs the cluster can change it: eggs policy set DIR snapshot=RETENTION",
}

// checkKeepsVersions fails if a directory retains nothing.
func checkKeepsVersions(ctx context.Context, c cluster, dir eggs.InodeID) error {
	p, err := c.Policies(ctx, dir)
	if err == nil && p.Snapshot == (eggs.SnapshotPolicy{}) {
		return errKeepsNothing
	}
	return err
}

// checkNotErased fails if the versions of a bucket would be erased by a retention that was not chosen for the bucket,
// or by a budget. No S3 client could learn of that.
func checkNotErased(ctx context.Context, g *Gateway, name string, bucket eggs.InodeID) error {
	p, err := Lifecycles{g: g, enabling: true}.policiesOf(ctx, bucket)
	if err != nil || p.Snapshot == retention.UntilDeleted {
		return err
	}
	dir, err := g.c.Stat(ctx, bucket)
	if err != nil {
		return err
	}
	budget, err := g.budgetOver(ctx, bucket, p.Snapshot)
	cause := "A budget for old versions (the policy history)"
	if dir.Policies.GetSnapshot() == nil {
		cause = "The inherited policy snapshot=" + retentionText(p.Snapshot)
	} else if budget == 0 {
		return err
	}
	return s3err.APIError{
		Code: "InvalidBucketState", HTTPStatusCode: http.StatusConflict,
		Description: fmt.Sprintf("%s would erase the noncurrent versions of bucket %s. The operator of the cluster "+
			"can keep them: eggs policy set %s snapshot=%s", cause, name, path.Join(g.top, name),
			retention.UntilDeletedName),
	}
}

// prepareVersioning checks that a bucket can have versioning, and sets its retention. One that has versioning already
// keeps its policy, since tools repeat the request.
func prepareVersioning(ctx context.Context, g *Gateway, name string, bucket eggs.InodeID) error {
	s, _, err := g.settings(ctx, bucket)
	if err != nil {
		return err
	}
	rules := Lifecycles{g: g, enabling: s.versioningNow() != types.BucketVersioningStatusEnabled}
	err = cmp.Or(checkKeepsVersions(ctx, g.c, bucket), rules.checkVersioning(ctx, name, bucket))
	if err != nil || !rules.enabling {
		return err
	}
	if err := checkNotErased(ctx, g, name, bucket); err != nil {
		return err
	}
	return keepVersions(ctx, g.c, bucket)
}

// PutBucketVersioning switches versions on, or pauses them. How long they are kept is the directory's policy.
func (g *Gateway) PutBucketVersioning(ctx context.Context, name string, status types.BucketVersioningStatus) error {
	bucket, err := g.bucket(ctx, name)
	if err != nil {
		return err
	}
	locks, err := g.ObjectLocks().configuration(ctx, name)
	switch {
	case err != nil:
	case status == types.BucketVersioningStatusEnabled && locks == nil:
		err = prepareVersioning(ctx, g, name, bucket)
	case status != types.BucketVersioningStatusEnabled && locks != nil:
		refusal := s3err.GetAPIError(s3err.ErrSuspendedVersioningNotAllowed)
		refusal.HTTPStatusCode = http.StatusConflict // as for every InvalidBucketState
		err = refusal
	}
	if err != nil {
		return g.fail(err)
	}
	return g.change(ctx, name, func(s *settings) {
		if s.versioningNow() == status {
			return
		}
		s.Versioning = append(slices.Clone(s.Versioning), versioning{Status: status})
		if len(s.Versioning) > versioningMost {
			s.Versioning = slices.Delete(s.Versioning, 1, 3)
		}
	})
}
