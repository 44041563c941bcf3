package gateway

import (
	"log/slog"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestStoredPolicyWarning: nothing told the operator that a stored policy has no effect. It stays as it was put.
func TestStoredPolicyWarning(t *testing.T) {
	s := newStore(t)
	for rest, want := range map[string]string{
		`*"`: "",
		`${aws:userid}/*","Condition":{"StringEquals":{"aws:username":"ben"}}`: "the condition key aws:username, " +
			"the variable ${aws:userid}",
	} {
		policy := `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::bkt/` +
			rest + `}]}`
		require.NoError(t, s.PutBucketPolicy(s.ctx, "bkt", []byte(policy)))
		if all, err := DescribeBuckets(bg, s.Gateway); err != nil || len(all) != 1 || all[0].UnsupportedInPolicy != want {
			t.Errorf("%v, %v; want %q", all, err, want)
		}
		var log strings.Builder
		s.log = slog.New(slog.NewTextHandler(&log, nil))
		WarnOfBuckets(bg, s.Gateway)
		if warned := strings.Contains(log.String(), `bucket=bkt unsupported="`+want); warned != (want != "") {
			t.Errorf("%s: the log has %q", policy, log.String())
		}
		if got, err := s.GetBucketPolicy(s.ctx, "bkt"); err != nil || string(got) != policy {
			t.Errorf("the policy is %s, %v", got, err)
		}
	}
}
