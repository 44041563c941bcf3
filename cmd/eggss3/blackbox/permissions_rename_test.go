package blackbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sys/unix"

	"eggsfs/internal/testing/needs"
	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/seed"
)

// colleagues are the users whose access judgeRenames checks. 5001 is the team, and 5002 its subgroup.
var colleagues = map[string]*subject{
	"ben":   {uid: 4001, groups: []uint32{5001}},
	"cara":  {uid: 4004, groups: []uint32{5001, 5002}},
	"dave":  {uid: 4005, groups: []uint32{5002}},
	"guest": {uid: 4003, groups: []uint32{4003}},
}

// renameCase is a rename in a team's directory. The user 4002 runs the script there, and then renames.
type renameCase struct {
	name, script string
	from, to     string
	before       string // who can read and write the file
	after        string // empty: the same
}

const wholeTeam, subgroup = "ben:rw cara:rw", "cara:rw"

var renameCases = []renameCase{
	{"open file", "touch f", "f", "g", wholeTeam, ""},
	{"open folder", "mkdir d; touch d/f", "d/f", "e/f", wholeTeam, ""},
	{"file of the subgroup", "touch f; chgrp 5002 f", "f", "g", subgroup, ""},
	{"file of the subgroup to a new folder", "touch f; chgrp 5002 f", "f", "e/f", subgroup, ""},
	{"file with an ACL", "touch f; setfacl -m g::-,u:4004:r f", "f", "g", "cara:r", ""},
	{"file that denies a user", "touch f; setfacl -m u:4001:- f", "f", "g", subgroup, ""},
	{"file of a colleague", "touch f; setfacl -m g::-,u:4002:r f; chown 4001 f", "f", "g", "ben:rw", "ben:r"},
	{"file of a foreign group", "touch f; setfacl -m u:4001:r f; chgrp 5003 f", "f", "g", "ben:r", ""},
	{"over an open file", "touch f g; chgrp 5002 f", "f", "g", subgroup, ""},
	{"over a colleague's file", "touch f g; chgrp 5002 f; chown 4001 g", "f", "g", subgroup, ""},
	{"private file over an open one", "touch f g; chmod 600 f", "f", "g", "nobody", ""},
	{"private file over a colleague's", "touch f g; chmod 600 f; chown 4001 g", "f", "g", "nobody", ""},
	{"over a file whose owner is an outsider", "touch f g; chgrp 5002 f g; chmod o= g; chown 4001 g", "f", "g", subgroup, ""},
	{"over a colleague's equal file", "touch f g; chmod o= g; chown 4001 g", "f", "g", wholeTeam, ""},
	{"private folder", "mkdir -m 700 d; touch d/f", "d/f", "e/f", "nobody", ""},
	{"private folder above", "mkdir -p d/s; chmod 700 d; touch d/s/f", "d/s/f", "a/e/s/f", "nobody", ""},
	{"folder of the subgroup", "mkdir d; chgrp 5002 d; touch d/f", "d/f", "e/f", subgroup, ""},
	{"folder with an ACL", "mkdir d; touch d/f; setfacl -m g::-,o::-,u:4004:rx d", "d/f", "e/f", subgroup, ""},
	{"past a guest", "setfacl -m u:4005:x .; mkdir d; chgrp 5002 d; touch d/f", "d/f", "e/f", "cara:rw dave:rw", subgroup},
	{"others can enter", "chmod o+rx .; touch f; chgrp 5002 f", "f", "g", "cara:rw dave:rw", "nobody"},
	{"out of a private folder", "mkdir -m 700 d; touch d/f", "d/f", "f", "nobody", wholeTeam},
	{"into the subgroup's folder", "mkdir e; chgrp 5002 e; touch f", "f", "e/f", wholeTeam, subgroup},
	{
		"folder into the subgroup's folder", "mkdir d e; chmod 2770 d; chgrp 5002 e; chmod 2775 e; touch d/f",
		"d/f", "e/d/f", wholeTeam, subgroup,
	},
	{
		"into a guest's folder", "mkdir e; setfacl -m u:4003:x . e; setfacl -dm u:4003:r e; touch f",
		"f", "e/f", wholeTeam, wholeTeam + " guest:r",
	},
}

// markerCases rename the folder d to e, and first put the markers of e and its two subfolders.
var markerCases = []struct {
	name            string
	before, between string // scripts that run before and after the puts
	first, second   string // who can use the file in each subfolder
}{
	{"open folder", "true", "", wholeTeam, wholeTeam},
	{"private folder", "chmod 700 d", "", "nobody", "nobody"},
	{"private folder in the subgroup's", "chgrp 5002 d; chmod 2770 d; chmod 700 d/t", "", subgroup, "nobody"},
	{"folder that has a file", "chmod 700 d", "touch e/t/other", wholeTeam, wholeTeam},
	{"folder of a colleague", "chmod 700 d", "chown 4001 e", wholeTeam, wholeTeam},
	{"folder with a chosen mode", "chmod 700 d", "chmod 2770 e", wholeTeam, wholeTeam},
}

// renames is a bucket in which one user renames.
type renames struct {
	*testing.T
	s         *system
	mover     *subject
	name, dir string // the bucket, and its path on the mount
}

// judgeRenames asks the kernel who can use a file before and after a copy and a delete. They gave the file and its
// folders what any new one inherits, and so opened them to the whole team.
func judgeRenames(t *testing.T, s *system, mover *subject) {
	needs.Programs(t, "setfacl", "getfacl")
	buckets := 0
	newBucket := func(t *testing.T, script string) *renames {
		buckets++
		x := &renames{T: t, s: s, mover: mover, name: fmt.Sprint("renames", buckets)}
		x.dir = filepath.Join(s.mnt, x.name)
		require.NoError(t, os.Mkdir(x.dir, 0o755))
		_, err := s.Eggs(t.Context(), "policy", "set", filepath.Join(s.root, x.name), "files=changeable", "snapshot=1d")
		require.NoError(t, err)
		x.shell("chgrp 5001 .; chmod 2770 .; setfacl -dm g::rwx,o::rx .; " + script)
		return x
	}
	for _, inParts := range []bool{false, true} {
		for _, c := range renameCases {
			t.Run(fmt.Sprintf("%s, in parts: %t", c.name, inParts), func(t *testing.T) {
				x := newBucket(t, c.script)
				x.shell("chmod o= " + c.from)
				x.wantUsers(c.from, c.before)
				require.NoError(t, x.rename(c.from, c.to, inParts))
				x.wantUsers(c.to, cmp.Or(c.after, c.before))
			})
		}
		for _, c := range markerCases {
			t.Run(fmt.Sprintf("after markers: %s, in parts: %t", c.name, inParts), func(t *testing.T) {
				x := newBucket(t, "mkdir -p d/s d/t; touch d/s/f d/t/f; chmod o= d/s/f d/t/f; "+c.before)
				for _, key := range []string{"e/", "e/s/", "e/t/"} {
					_, err := mover.s3.PutObject(t.Context(), x.name, key, strings.NewReader(""), 0, "", "", minio.PutObjectOptions{})
					require.NoError(t, err)
				}
				x.shell(c.between)
				require.NoError(t, errors.Join(x.rename("d/s/f", "e/s/f", inParts), x.rename("d/t/f", "e/t/f", inParts)))
				x.wantUsers("e/s/f", c.first)
				x.wantUsers("e/t/f", c.second)
			})
		}
	}
	t.Run("folder marker", func(t *testing.T) {
		x := newBucket(t, "mkdir d; chgrp 5002 d; chmod 2770 d; touch d/f")
		_, err := mover.s3.PutObject(t.Context(), x.name, "d/", strings.NewReader(""), 0, "", "", minio.PutObjectOptions{})
		require.NoError(t, err)
		require.NoError(t, x.copy("d/", "e/", false))
		x.wantUsers("e", subgroup)
	})
	t.Run("over a file that the user can only write", func(t *testing.T) {
		x := newBucket(t, "mkdir e; touch f e/g; chgrp 5002 f; chmod o= f; chown 4001 e e/g; chmod g-w e")
		if err := x.copy("f", "e/g", false); minio.ToErrorResponse(err).Code != "AccessDenied" {
			t.Errorf("got %v, want AccessDenied", err)
		}
	})
	t.Run("parts of two sources", func(t *testing.T) {
		x := newBucket(t, "mkdir d; truncate -s 5M f; echo x >d/g; setfacl -m g::r,o::- f; setfacl -m u:4001:- d")
		_, err := mover.s3.ComposeObject(t.Context(), minio.CopyDestOptions{Bucket: x.name, Object: "e/f"},
			minio.CopySrcOptions{Bucket: x.name, Object: "f"}, minio.CopySrcOptions{Bucket: x.name, Object: "d/g"})
		require.NoError(t, err)
		x.wantUsers("e/f", "cara:r")
	})
	t.Run("old version in a removed folder", func(t *testing.T) {
		x := newBucket(t, "mkdir d open; chmod 2770 d; setfacl -m u:4001:- d")
		require.NoError(t, s.minio(t, s.gates[0]).EnableVersioning(t.Context(), x.name))
		x.wantUsers(x.restoreRemoved("d"), subgroup)
		x.wantUsers(x.restoreRemoved("open"), wholeTeam)
	})
	t.Run("random permissions", func(t *testing.T) {
		other := newBucket(t, "chmod 777 .")
		for n := range seed.Runs(t, 15) {
			newBucket(t, "").judgeRandom(n, other)
		}
	})
}

// shell runs a script in the bucket as root, and gives the mover what it has created.
func (x *renames) shell(script string) {
	x.Helper()
	x.s.run(x.T, nil, "sh", "-ec", fmt.Sprintf("cd %s\n%s\nchown -R --from=0 %d .", x.dir, script, x.mover.uid))
}

// rights returns "r" if the kernel lets a user read a key, followed by "w" if it lets him write.
func (x *renames) rights(u *subject, key string) (rights string) {
	for _, right := range []struct {
		letter string
		mode   uint32
	}{{"r", unix.R_OK}, {"w", unix.W_OK}} {
		err := u.onMount(func() error {
			return unix.Faccessat2(unix.AT_FDCWD, filepath.Join(x.dir, key), right.mode, unix.AT_EACCESS)
		})
		if err == nil {
			rights += right.letter
		} else if !errors.Is(err, fs.ErrPermission) {
			x.Fatal(err)
		}
	}
	return rights
}

func (x *renames) wantUsers(key, want string) {
	x.Helper()
	var got []string
	for _, name := range slices.Sorted(maps.Keys(colleagues)) {
		if rights := x.rights(colleagues[name], key); rights != "" {
			got = append(got, name+":"+rights)
		}
	}
	if users := cmp.Or(strings.Join(got, " "), "nobody"); users != want {
		x.Errorf("%s can be used by %s, want %s\n%s", key, users, want, x.s.run(x.T, nil, "getfacl", "-Rn", x.dir))
	}
}

func (x *renames) copy(from, to string, inParts bool) error {
	return x.copyFrom(x.name, from, to, inParts)
}

func (x *renames) copyFrom(bucket, from, to string, inParts bool) error {
	c, ctx := x.mover.s3, x.Context()
	if !inParts {
		_, err := c.CopyObject(ctx, bucket, from, x.name, to, nil, minio.CopySrcOptions{}, minio.PutObjectOptions{})
		return err
	}
	id, err := c.NewMultipartUpload(ctx, x.name, to, minio.PutObjectOptions{})
	if err != nil {
		return err
	}
	part, err := c.CopyObjectPart(ctx, bucket, from, x.name, to, id, 1, 0, -1, nil)
	if err == nil {
		_, err = c.CompleteMultipartUpload(ctx, x.name, to, id, []minio.CompletePart{part}, minio.PutObjectOptions{})
	}
	return err
}

func (x *renames) rename(from, to string, inParts bool) error {
	if err := x.copy(from, to, inParts); err != nil {
		return err
	}
	return x.mover.s3.RemoveObject(x.Context(), x.name, from, minio.RemoveObjectOptions{})
}

// restoreRemoved puts an object, removes its folder on the mount, and copies the old version back. It returns the key.
func (x *renames) restoreRemoved(folder string) string {
	c, key := x.mover.s3, folder+"/f"
	old, err := c.PutObject(x.Context(), x.name, key, strings.NewReader("x"), 1, "", "", minio.PutObjectOptions{})
	require.NoError(x, err)
	x.shell("rm -r " + folder)
	_, err = c.Client.CopyObject(x.Context(), minio.CopyDestOptions{Bucket: x.name, Object: key},
		minio.CopySrcOptions{Bucket: x.name, Object: key, VersionID: old.VersionID})
	require.NoError(x, err)
	return key
}

// judgeRandom copies a folder with two files. Nobody may gain a right to a file, or have more rights than to a
// copy from another bucket, which only inherits.
func (x *renames) judgeRandom(n uint64, other *renames) {
	r := rand.New(rand.NewPCG(n, 1))
	x.shell([]string{"", "chmod 2775 .", "setfacl -k .", "setfacl -k .; chmod 00755 ."}[n%4] + "\nmkdir d; touch d/f d/g")
	other.shell("touch f g")
	var given []permissions
	for _, key := range []string{"d", "d/f", "d/g"} {
		p := randomPermissions(r, key == "d")
		p.uid, p.mode = x.mover.uid, p.mode|0o700
		if p.acl != nil {
			p.acl = p.acl.Chmod(p.mode)
		}
		p.apply(x.T, filepath.Join(x.dir, key))
		if key != "d" {
			p.apply(x.T, filepath.Join(other.dir, path.Base(key)))
		}
		given = append(given, p)
	}
	for _, file := range []string{"f", "g"} {
		inParts := r.IntN(2) == 0
		require.NoError(x, x.copy("d/"+file, "e/"+file, inParts))
		require.NoError(x, x.copyFrom(other.name, file, "plain/"+file, inParts))
		for name, u := range colleagues {
			before, after, plain := x.rights(u, "d/"+file), x.rights(u, "e/"+file), x.rights(u, "plain/"+file)
			if !strings.Contains(before, after) || !strings.Contains(plain, after) {
				x.Errorf("%s=%d: %s has the rights %q to e/%s, %q to its source, and %q to a plain copy; given %v",
					seed.Variable, n, name, after, file, before, plain, given)
			}
		}
	}
}
