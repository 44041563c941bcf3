package gateway

import (
	"fmt"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestPolicyFor: each request decoded all of a stored policy, which an earlier release has accepted in any size.
func TestPolicyFor(t *testing.T) {
	s := newStore(t)
	statement := func(effect, principal, resource string) string {
		return fmt.Sprintf(`{"Effect":%q,"Principal":%q,"Action":"s3:*","Resource":"arn:aws:s3:::%s"}`,
			effect, principal, resource)
	}
	policy := func(statements ...string) string {
		return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
	}
	public, bens, deny := statement("Allow", "*", "bkt/pub/*"), statement("Allow", "ben", "bkt/b"), statement("Deny", "x", "bkt/x")
	others := strings.Repeat(statement("Allow", "cara", "bkt/c")+",", 1000) + deny
	require.NoError(t, s.PutBucketPolicy(bg, "bkt", []byte(policy(public, bens, others))))
	for _, c := range []struct{ access, key, want string }{
		{"ben", "", policy(public, bens, deny)},
		{"ben", "b", policy(bens, deny)},
		{"", "pub/a", policy(public, deny)},
		{"cara", "b", policy(deny)},
	} {
		if got, err := s.PolicyFor(bg, "bkt", c.access, c.key); err != nil || string(got) != c.want {
			t.Errorf("%q, key %q: %.400s, %v; want %s", c.access, c.key, got, err, c.want)
		}
	}
	first, err := s.set(bg, "bkt")
	require.NoError(t, err)
	if again, err := s.set(bg, "bkt"); err != nil || again.policy != first.policy {
		t.Errorf("the policy was parsed again: %v", err)
	}
}
