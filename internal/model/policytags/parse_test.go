package policytags

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// TestParse: what a policy can hold can be said, and a slip says what would have been right instead of setting
// half of it.
func TestParse(t *testing.T) {
	for text, want := range map[string]*wire.Policies{
		"snapshot=0":     {Snapshot: &wire.SnapshotPolicy{}},
		"snapshot=30d":   {Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(30 * 24 * time.Hour)}},
		"snapshot=12h+5": {Snapshot: &wire.SnapshotPolicy{KeepForNs: int64(12 * time.Hour), KeepVersions: 5}},
		"inline=1KiB":    {Inline: &wire.InlinePolicy{MaxSize: 1 << 10}},
		"cell=8KiB":      {Stripe: &wire.StripePolicy{CellSize: 8 << 10}},

		"files=changeable": {Files: &wire.FilesPolicy{Changeable: true}},
		"files=write-once": {Files: &wire.FilesPolicy{}},
		"span=128KiB:1+2,32MiB:10+4:hdd": {Span: &wire.SpanPolicy{Classes: []*wire.SpanClass{
			{MaxSize: 128 << 10, D: 1, P: 2}, {MaxSize: 32 << 20, D: 10, P: 4, Class: uint32(eggs.ClassHDD)},
		}}},
	} {
		p, clear, _, err := Parse([]string{text})
		if err != nil || clear != 0 || !proto.Equal(p, want) {
			t.Errorf("%s: %v, %d, %v", text, p, clear, err)
		}
	}
	if _, clear, _, err := Parse([]string{"snapshot=inherit", "span=inherit"}); clear != 3 || err != nil {
		t.Error(clear, err)
	}
	// files= is a quota, too. Both can be said at once.
	p, clear, limit, err := Parse([]string{"files=changeable", "files=1000"})
	if err != nil || clear != 0 || !p.Files.GetChangeable() || limit.Over(nil).GetMaxFiles() != 1000 {
		t.Error(p, clear, limit, err)
	}
	if p, clear, limit, err = Parse([]string{"files=inherit"}); clear != 16 || limit.Over(nil) != nil || err != nil {
		t.Error(p, clear, limit, err)
	}
	_, _, limit, err = Parse([]string{"quota=1KiB"})
	if q := limit.Over(&wire.QuotaPolicy{MaxBytes: 5, MaxFiles: 7}); err != nil || q.MaxBytes != 1024 || q.MaxFiles != 7 {
		t.Errorf("a new limit of bytes beside one of files: %v, %v", q, err)
	}
	if q := (Limits{}).Over(&wire.QuotaPolicy{MaxBytes: 5}); q != nil {
		t.Errorf("a quota is set that nobody asked for: %v", q)
	}
	for text, say := range map[string]string{
		"quota=inherit":           "no limit",
		"quota=0":                 "no limit",
		"files=1.5":               "no limit",
		"files=changable":         "files=changeable or write-once",
		"snapshots=1h":            "none of snapshot",
		"snapshot=":               "12h",
		"snapshot=-1h":            "12h",
		"snapshot=1h+-1":          "12h",
		"snapshot=1h+x":           "12h",
		"snapshot=200000000d":     "12h",
		"inline=1GiB":             "at most 64 KiB",
		"cell=5000":               "multiple of 4096",
		"span=1MiB":               "32MiB:4+2",
		"span=1MiB:4":             "32MiB:4+2",
		"span=1MiB:4+2x":          "32MiB:4+2",
		"span=1MiB:4+-2":          "32MiB:4+2",
		"span=1MiB:4+2:tape":      "neither hdd nor flash",
		"span=1MiB:4+2:hdd:hdd":   "32MiB:4+2",
		"span=1MiB:0+2":           "1 to 16",
		"span=1MiB:17+2":          "1 to 16",
		"span=1GiB:4+2":           "up to 128 MiB",
		"span=2MiB:4+2,1MiB:10+4": "increase",
	} {
		if _, _, _, err := Parse([]string{text}); err == nil || !strings.Contains(err.Error(), say) {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// TestPolicyNeedsDisks: with a policy that wants more disks than there are, no file could be written.
func TestPolicyNeedsDisks(t *testing.T) {
	disks := []*wire.RouteDisk{
		{Writable: true, Class: 1},
		{Writable: true, Class: 1},
		{Writable: true, Class: 2},
		{Class: 2},
	}
	for text, say := range map[string]string{
		"span=1MiB:2+1":       "",
		"span=1MiB:1+1:hdd":   "",
		"span=1MiB:2+2":       "and 3 of class any",
		"span=1MiB:1+1:flash": "and 1 of class flash",
	} {
		p, _, _, err := Parse([]string{text})
		require.NoError(t, err)
		err = CheckDisks(p.Span, disks)
		if (err == nil) != (say == "") || err != nil && !strings.Contains(err.Error(), say) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
