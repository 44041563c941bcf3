package blackbox

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/model/setid"
	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// entrance is one way to bring the tree /source/d into the directory /TO.
type entrance struct {
	name        string
	run         func(x *scene, to string) error
	intoVolume  bool
	differences []difference // all in which the result differs from the source
}

// difference is an intended one.
type difference struct {
	why     string
	change  func(name string, e *entryFacts)
	refused bool // the entrance reports an error
}

var (
	inherits = difference{
		why: "a new inode belongs to its creator, and inherits the group and the ACL of its directory",
		change: func(name string, e *entryFacts) {
			e.uid, e.gid, e.mode = 0, sharedGroup, e.mode&^(setid.User|setid.Group)
			if name != "symlink" {
				e.aclUser = inheritedUser
			}
			if name == "" {
				e.mode, e.defaultUser = e.mode|setid.Group, inheritedUser
			}
		},
	}
	keepsOwnACL = difference{
		why: "a copy in the cluster keeps the ACL of its source, without which the owning group would get the mask",
		change: func(name string, e *entryFacts) {
			if name == "shared" || name == "twin" {
				e.aclUser = sourceUser
			}
		},
	}
	noXattrs = difference{
		why:    "it copies no extended attributes",
		change: func(_ string, e *entryFacts) { e.note, e.s3Colour = "", "" },
	}
	noS3Metadata = difference{
		why:    "a mount cannot tell a copy from other content, so S3 hides the metadata",
		change: func(_ string, e *entryFacts) { e.s3Colour = "" },
	}
	separateLinks = difference{
		why:    "each name of a hard link becomes a file",
		change: func(_ string, e *entryFacts) { e.linked = false },
	}
	onlyObjects = difference{
		why: "S3 knows neither symlinks nor modes",
		change: func(name string, e *entryFacts) {
			switch name {
			case "symlink":
				*e = entryFacts{}
			case "":
				e.mode = setid.Group | 0o777
			default:
				e.mode = 0o666
			}
		},
	}
	refusesSnapshot = difference{
		why:     "the name .snapshot would hide the past of its directory",
		change:  omit(".snapshot"),
		refused: true,
	}
	skipsGateway = difference{
		why:    "names that begin with .eggss3 are left to the gateway, which keeps accounts and uploads there",
		change: omit(".eggss3x"),
	}
)

func omit(omitted string) func(string, *entryFacts) {
	return func(name string, e *entryFacts) {
		if name == omitted {
			*e = entryFacts{}
		}
	}
}

var entrances = []entrance{
	{"mount", (*scene).createOnMount, false, []difference{inherits, noXattrs, separateLinks, refusesSnapshot}},
	{"mount-cp-a", (*scene).copyOnMount, false, []difference{noS3Metadata, refusesSnapshot}},
	{"eggs-put", (*scene).put, false, []difference{inherits, noXattrs, separateLinks, refusesSnapshot}},
	{"eggs-cp", (*scene).cp, false, []difference{inherits, keepsOwnACL, separateLinks, refusesSnapshot}},
	{"eggs-cp-preserve", (*scene).cpPreserve, false, []difference{refusesSnapshot}},
	{"eggs-export-import", (*scene).exportAndImport, false, []difference{refusesSnapshot}},
	{"s3-put", (*scene).putObjects, false, []difference{inherits, separateLinks, onlyObjects}},
	{"s3-multipart", (*scene).uploadInParts, false, []difference{inherits, separateLinks, onlyObjects}},
	{"s3-copy", (*scene).copyObjects, false, []difference{inherits, separateLinks, onlyObjects}},
	{"library", (*scene).writeFiles, false, []difference{inherits, noXattrs, separateLinks}},
	{"library-copy", (*scene).copyFiles, false, []difference{inherits, keepsOwnACL, noXattrs, separateLinks}},
	{"restore", (*scene).restore, false, []difference{skipsGateway}},
	{"mirror", (*scene).mirror, true, []difference{skipsGateway}},
	{"clone", (*scene).clone, true, nil},
}

// TestEntrances brings one tree through every entrance into a set-group-id directory with a default ACL. The result must
// differ from the source in exactly the listed ways. Below a quota that no file fits, every entrance must fail.
func TestEntrances(t *testing.T) {
	needs.Mount(t)
	t.Parallel()
	s, err := start()
	require.NoError(t, err)
	t.Cleanup(s.close)
	x := newScene(t, s)
	source := x.facts(t, "source")
	if !maps.Equal(source, sourceFacts) {
		t.Fatalf("the source is %+v, want %+v", source, sourceFacts)
	}
	for _, e := range entrances {
		t.Run(e.name, func(t *testing.T) {
			x.makeDestination(t, e.name, e.intoVolume)
			err := e.run(x, e.name)
			refuses := slices.ContainsFunc(e.differences, func(d difference) bool { return d.refused })
			if refuses && !strings.Contains(fmt.Sprint(err), ".snapshot") || !refuses && err != nil {
				t.Errorf("the error is %v; want one about .snapshot: %t", err, refuses)
			}
			got := x.facts(t, e.name)
			for name, want := range e.expected(t) {
				if got[name] != want {
					t.Errorf("d/%s is %+v, want %+v", name, got[name], want)
				}
			}
		})
		t.Run(e.name+"-quota", func(t *testing.T) {
			to := e.name + "-quota"
			dir := x.makeDestination(t, to, e.intoVolume)
			quota := &wire.Policies{Quota: &wire.QuotaPolicy{MaxBytes: uint64(len(content) - 1)}}
			require.NoError(t, x.c.SetPolicy(t.Context(), dir, quota, 0))
			if err := e.run(x, to); !strings.Contains(strings.ToLower(fmt.Sprint(err)), "quota exceeded") {
				t.Errorf("the error is %v", err)
			}
			for name, got := range x.facts(t, to) {
				if got.complete {
					t.Errorf("d/%s exceeds the quota", name)
				}
			}
		})
	}
}

// expected returns the facts of the result. It fails for a listed difference that makes none.
func (e entrance) expected(t *testing.T) map[string]entryFacts {
	want := maps.Clone(sourceFacts)
	for _, d := range e.differences {
		before := maps.Clone(want)
		for name, facts := range before {
			d.change(name, &facts)
			want[name] = facts
		}
		if maps.Equal(before, want) {
			t.Errorf("this makes no difference: %s", d.why)
		}
	}
	return want
}
