package main

import (
	"strings"
	"testing"
	"time"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
	"eggsfs/wire"
)

// TestRetentionRequests: the responses had the wrong XML, and changes that S3 allows were refused.
func TestRetentionRequests(t *testing.T) {
	const bypass, empty = "\n" + bypassHeader + ": true", "<Retention></Retention>"
	admin := startServer(t)
	s := admin.addUser(t, "keeper")
	deletable := &wire.Policies{Versions: &wire.VersionsPolicy{Deletable: true}}
	require.NoError(t, s.w.Client().SetPolicy(t.Context(), eggs.Root, deletable, 0))
	s.expect(t, 200, "PUT /vault"+withLocks, "")

	t.Run("XML", func(t *testing.T) {
		if body := s.expect(t, 200, "GET /vault?object-lock", "").body; strings.Contains(body, "Rule") {
			t.Errorf("without a default retention the configuration is %s", body)
		}
		s.expect(t, 200, "PUT /vault/xml"+governed, "")
		s.expect(t, 200, "GET /vault/xml?retention", "").has(t, "<Retention ", "<Mode>GOVERNANCE<", ">2100-01-01T00:00:00")
	})
	t.Run("empty", func(t *testing.T) {
		s.expect(t, 200, "PUT /vault/a%20b"+governed+"\nx-amz-object-lock-legal-hold: ON", "")
		s.expect(t, 200, "PUT /vault/strict"+compliant, "")
		s.expect(t, 403, "PUT /vault/strict?retention"+bypass, empty)
		s.expect(t, 403, "PUT /vault/a%20b?retention", empty)
		admin.addUser(t, "visitor").expect(t, 403, "PUT /vault/a%20b?retention"+bypass, empty)
		for _, body := range []string{"", "<Other/>", "<Retention><EventHold>OFF</EventHold></Retention>"} {
			s.expect(t, 400, "PUT /vault/a%20b?retention"+bypass, body)
		}
		s.expect(t, 501, "PUT /vault/a%20b?retention"+bypass, "<Retention><Until>2101</Until></Retention>")
		s.expect(t, 200, "PUT /vault/a%20b?retention"+bypass, empty)
		s.expect(t, 404, "GET /vault/a%20b?retention", "").has(t, "NoSuchObjectLockConfiguration")
		s.expect(t, 200, "GET /vault/a%20b?legal-hold", "").has(t, ">ON<")
	})
	t.Run("other mode", func(t *testing.T) {
		s.expect(t, 200, "PUT /vault/mode"+governed, "")
		s.expect(t, 403, "PUT /vault/mode?retention", retention("COMPLIANCE", 200*365*24*time.Hour))
		modes := map[string]string{"COMPLIANCE": "GOVERNANCE", "GOVERNANCE": "COMPLIANCE"}
		for from := range modes {
			s.expect(t, 200, "PUT /vault/"+from, "")
			// The period must begin before it ends, however slow the request is.
			period := 50 * time.Millisecond
			wait.Until(t, "a short period is set", func() bool {
				period *= 2
				return s.send(t, "PUT /vault/"+from+"?retention", "<Retention><Mode>"+from+"</Mode><RetainUntilDate>"+
					time.Now().Add(period).UTC().Format(time.RFC3339Nano)+"</RetainUntilDate></Retention>").status == 200
			})
		}
		for from, to := range modes {
			wait.Until(t, "the ended period in "+from+" mode is replaced", func() bool {
				return s.send(t, "PUT /vault/"+from+"?retention", retention(to, time.Hour)).status == 200
			})
		}
	})
	t.Run("same date", func(t *testing.T) {
		s.expect(t, 200, "PUT /vault?object-lock", "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>"+
			"<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>2</Days></DefaultRetention></Rule></ObjectLockConfiguration>")
		s.expect(t, 200, "PUT /vault/default", "")
		before := s.expect(t, 200, "GET /vault/default?retention", "")
		until, err := time.Parse(time.RFC3339, before.element("RetainUntilDate"))
		require.NoError(t, err)
		for status, date := range map[int]time.Time{200: until, 403: until.Add(-time.Second)} {
			s.expect(t, status, "PUT /vault/default?retention",
				"<Retention><Mode>COMPLIANCE</Mode><RetainUntilDate>"+date.Format(time.RFC3339)+"</RetainUntilDate></Retention>")
		}
		s.expect(t, 200, "GET /vault/default?retention", "").has(t, before.body)
	})
}
