package main

import (
	"slices"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestAccountIsActor: an object that is replaced or deleted names the account of the request.
func TestAccountIsActor(t *testing.T) {
	admin := startServer(t)
	ann := admin.addUser(t, "annsmith")
	ann.expect(t, 200, "PUT /data", "")
	ann.expect(t, 200, "PUT /data/f", "1")
	admin.expect(t, 200, "PUT /data/f", "2")
	ann.expect(t, 204, "DELETE /data/f", "")
	c := admin.w.Client()
	dir, name, err := c.NameOf(t.Context(), "/data/f")
	require.NoError(t, err)
	versions, err := c.Versions(t.Context(), dir, name)
	require.NoError(t, err)
	var jobs []string
	for _, v := range versions {
		jobs = append(jobs, v.Actor.GetJob())
	}
	if want := []string{"s3/" + testAccess, "s3/annsmith"}; !slices.Equal(jobs, want) {
		t.Errorf("got %q, want %q", jobs, want)
	}
}
