package gateway

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/auth"

	"eggsfs/cmd/eggss3/lifecycle"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/retention"
)

// BucketInfo describes a bucket to its operator.
type BucketInfo struct {
	Name       string `json:"name"`
	Owner      string `json:"owner"`      // an access key; "": none
	Versioning string `json:"versioning"` // Enabled, Suspended, or "" if it was never set
	Retention  string `json:"retention"`  // the snapshot policy of its directory, as `eggs policy set` takes it
	// BudgetBytes is the smallest budget for old versions that can shorten Retention; 0: none.
	BudgetBytes int64 `json:"budget_bytes,omitempty"`
	// UnsupportedInPolicy names what an earlier release has accepted in the bucket policy, and is refused now.
	UnsupportedInPolicy string `json:"unsupported_in_policy,omitempty"`
	// ReadGrantees are the other accounts to which the ACL grants READ, which reads no object. "*" is everybody.
	ReadGrantees []string `json:"read_grantees,omitempty"`
}

// DescribeBuckets lists all buckets by name.
func DescribeBuckets(ctx context.Context, g *Gateway) ([]BucketInfo, error) {
	buckets, err := g.buckets(ctx, "")
	if err != nil {
		return nil, g.fail(err)
	}
	all := []BucketInfo{}
	for _, b := range buckets {
		s, _, err := g.settings(ctx, b.Target)
		if err != nil {
			return nil, g.fail(err)
		}
		p, err := g.c.FreshPolicies(ctx, b.Target)
		if err != nil {
			return nil, g.fail(err)
		}
		budget, err := g.budgetOver(ctx, b.Target, p.Snapshot)
		if err != nil {
			return nil, g.fail(err)
		}
		all = append(all, BucketInfo{
			Name: b.Name, Owner: b.owner, Versioning: string(s.versioningNow()), Retention: retentionText(p.Snapshot),
			BudgetBytes: budget, UnsupportedInPolicy: UnsupportedInPolicy([]byte(s.Policy)),
			ReadGrantees: readGrantees(s),
		})
	}
	return all, nil
}

func readGrantees(s *settings) (keys []string) {
	acl, _ := auth.ParseACL(s.ACL) // readSettings has checked it
	for _, g := range acl.Grantees {
		if g.Type == types.TypeGroup {
			g.Access = everyone
		}
		reads := g.Permission == auth.PermissionRead || g.Permission == auth.PermissionFullControl
		if reads && g.Access != s.owner && !slices.Contains(keys, g.Access) {
			keys = append(keys, g.Access)
		}
	}
	return keys
}

// budgetOver returns the smallest budget that can shorten the retention p of a directory, or 0.
func (g *Gateway) budgetOver(ctx context.Context, dir eggs.InodeID, p eggs.SnapshotPolicy) (int64, error) {
	if !retention.BudgetCanShorten(p) {
		return 0, nil
	}
	budgets, err := g.c.Budgets(ctx, dir)
	var smallest int64
	for _, b := range budgets {
		isFirst := smallest == 0
		if b.MaxBytes != 0 && (isFirst || b.MaxBytes < smallest) {
			smallest = b.MaxBytes
		}
	}
	return smallest, err
}

func retentionText(p eggs.SnapshotPolicy) string {
	if p == retention.UntilDeleted {
		return retention.UntilDeletedName
	}
	text := display.Duration(p.KeepFor)
	if p.KeepFor%lifecycle.Day == 0 {
		text = fmt.Sprintf("%dd", p.KeepFor/lifecycle.Day)
	}
	if p.KeepVersions > 0 {
		text += fmt.Sprintf("+%d", p.KeepVersions)
	}
	return text
}

// WarnOfBuckets logs what S3 cannot tell its clients: that a bucket's noncurrent versions expire without a lifecycle
// rule, or that its policy may not apply as it is written.
func WarnOfBuckets(ctx context.Context, g *Gateway) {
	all, err := DescribeBuckets(ctx, g)
	if err != nil && ctx.Err() == nil {
		g.log.Warn("the retention and the policies of buckets could not be checked", "err", err)
	}
	for _, b := range all {
		if b.UnsupportedInPolicy != "" {
			g.log.Warn("the bucket policy may not apply as it is written", "bucket", b.Name,
				"unsupported", b.UnsupportedInPolicy)
		}
		if b.Versioning != "" && b.Retention != retention.UntilDeletedName {
			g.log.Warn("noncurrent versions expire with the directory's snapshot policy", "bucket", b.Name,
				"retention", b.Retention, "to_keep_them", "eggs policy set DIR snapshot="+retention.UntilDeletedName)
		}
	}
}
