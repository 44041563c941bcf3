package blackbox

import (
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"

	"eggsfs/internal/testing/require"
	"eggsfs/internal/testing/wait"
)

const labGroup = 3000

// member is a user without a key, with a home and an account.
type member struct {
	t                *testing.T
	s                *system
	name             string
	uid              uint32
	secret, endpoint string
	s3               *minio.Core
}

// shell runs a script in /home.
func (m *member) shell(format string, a ...any) (string, error) {
	cmd := exec.Command("bash", "-ec", fmt.Sprintf(format, a...))
	cmd.Env = []string{"PATH=" + m.s.dir + ":/usr/bin:/bin", "HOME=" + m.s.dir}
	cmd.Args[2] = "cd " + m.s.mnt + "/home; " + cmd.Args[2]
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: m.uid, Gid: m.uid, Groups: []uint32{labGroup}}}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s runs %q: %w: %s", m.name, cmd.Args[2], err, out)
	}
	return string(out), err
}

func (m *member) do(format string, a ...any) {
	m.t.Helper()
	_, err := m.shell(format, a...)
	require.NoError(m.t, err)
}

// client runs a script in which aws and rclone have the member's account.
func (m *member) client(script string) string {
	m.t.Helper()
	return m.s.run(m.t, []string{
		"AWS_ACCESS_KEY_ID=" + m.name, "AWS_SECRET_ACCESS_KEY=" + m.secret, "RCLONE_CONFIG=/dev/null",
		"RCLONE_S3_PROVIDER=Other", "RCLONE_S3_ENV_AUTH=true", "RCLONE_S3_ENDPOINT=" + m.endpoint,
	}, "bash", "-ec", `aws() { command aws --endpoint-url `+m.endpoint+` "$@"; }; `+script)
}

func (m *member) put(path, content string) error {
	bucket, key, _ := strings.Cut(path, "/")
	_, err := m.s3.Client.PutObject(m.t.Context(), bucket, key, strings.NewReader(content), int64(len(content)),
		minio.PutObjectOptions{PartSize: 5 << 20})
	return err
}

func (m *member) get(path string) (string, error) {
	bucket, key, _ := strings.Cut(path, "/")
	body, _, _, err := m.s3.GetObject(m.t.Context(), bucket, key, minio.GetObjectOptions{})
	if err != nil {
		return "", err
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	return string(content), err
}

// reads checks the content of a file through the mount and through S3.
func (m *member) reads(path, want string) {
	m.t.Helper()
	mounted, err := m.shell("cat %s", path)
	require.NoError(m.t, err)
	if got, err := m.get(path); err != nil || got != want || mounted != want {
		m.t.Fatalf("%s reads %s as %q, and through S3 as %q, want %q: %v", m.name, path, mounted, got, want, err)
	}
}

func (m *member) isRefused(code string, err error) {
	m.t.Helper()
	if got := minio.ToErrorResponse(err).Code; got != code {
		m.t.Errorf("%s gets %s (%v), want %s", m.name, got, err, code)
	}
}

// exceedQuota puts objects that are larger than the home's quota. A single request is refused at once. Parts are stored
// in a subdirectory, where a quota stops a writer only within seconds.
func (m *member) exceedQuota() {
	m.t.Helper()
	large := strings.Repeat("x", 11<<20)
	_, err := m.s3.PutObject(m.t.Context(), m.name, "large", strings.NewReader(large), int64(len(large)), "", "",
		minio.PutObjectOptions{})
	m.isRefused("QuotaExceeded", err)
	uploads := 0
	wait.NoError(m.t, "the refusal of uploads in parts", func() error {
		uploads++
		if err = m.put(fmt.Sprint(m.name, "/large", uploads), large); err == nil {
			return fmt.Errorf("%d uploads were accepted", uploads)
		}
		return nil
	})
	m.isRefused("QuotaExceeded", err)
}

// TestHomes: by the guide's recipe, two members of a team work through a mount and through S3, beside an outsider.
func TestHomes(t *testing.T) {
	h := newHomes(t)
	blocks := blocksOf(t, "guide/gateway.md", "## Homes and team directories")
	anna, ben, olga := h.addMember("anna", blocks[0]), h.addMember("ben", blocks[0]), h.addMember("olga", blocks[0])
	h.asRoot(blocks[1] + "eggs chmod 700 /home/anna /home/ben /home/olga")
	admin := h.addMember("admin", "eggss3 user add anna --admin --dir /home")
	for _, bucket := range []string{"anna", "ben", "team"} {
		anna.isRefused("AccessDenied", anna.s3.EnableVersioning(t.Context(), bucket))
		anna.isRefused("InvalidBucketState", admin.s3.EnableVersioning(t.Context(), bucket)) // /home has a retention
		h.asRoot("eggs policy set /home/" + bucket + " snapshot=until-deleted")
		require.NoError(t, admin.s3.EnableVersioning(t.Context(), bucket))
	}
	useClients(anna, ben, olga)
	workInTurn(anna, ben)

	require.NoError(t, anna.put("team/left", "x"))
	require.NoError(t, anna.s3.RemoveObject(t.Context(), "team", "left", minio.RemoveObjectOptions{}))
	if who, err := anna.shell("eggs snapshots --who team/left"); !strings.Contains(who, "s3/anna") {
		t.Errorf("the deletion through S3 is shown as %q, %v", who, err)
	}
	h.asRoot(blocks[2])
	newcomer := h.addMember("anna", "eggss3 user add anna --user anna --dir /home --uid 2009 --gid 2009 --groups 2009")
	for _, bucket := range []string{"anna", "team"} {
		newcomer.isRefused("AccessDenied", newcomer.put(bucket+"/mine", "x"))
	}
}

// TestHomesOfReleasedAccounts: the recipe of 0.7 still works, and the release's page converts its result.
func TestHomesOfReleasedAccounts(t *testing.T) {
	h := newHomes(t)
	const add = "printed=$(eggss3 user add anna --dir /home " +
		"--uid $(id -u anna) --gid $(id -u anna) --fixed-buckets); eggss3 bucket chown anna anna --dir /home; echo $printed"
	anna, ben := h.addMember("anna", add), h.addMember("ben", add)
	h.asRoot("eggs mkdir /home/team; eggs chown 2001:lab /home/team; eggs chmod 2770 /home/team; " +
		"setfacl -d -m g::rwx /mnt/eggs/home/team; eggss3 bucket chown anna team --dir /home")
	require.NoError(t, anna.s3.SetBucketPolicy(t.Context(), "team", `{"Statement": [{"Effect": "Allow",
		"Principal": {"AWS": ["ben"]}, "Resource": ["arn:aws:s3:::team", "arn:aws:s3:::team/*"],
		"Action": ["s3:Get*", "s3:List*", "s3:PutObject", "s3:DeleteObject*", "s3:AbortMultipartUpload"]}]}`))
	for bucket, owner := range map[string]*member{"anna": anna, "team": anna, "ben": ben} {
		h.asRoot("eggs policy set /home/" + bucket + " snapshot=until-deleted")
		require.NoError(t, owner.s3.EnableVersioning(t.Context(), bucket))
	}
	ben.isRefused("AccessDenied", ben.s3.SetBucketPolicy(t.Context(), "team", ""))
	workInTurn(anna, ben)

	anna.do("echo x >team/read-only; chmod 444 team/read-only")
	require.NoError(t, ben.put("team/read-only", "replaced"))
	blocks := blocksOf(t, "releases/0.8.md", "### Converting S3 accounts")
	for _, m := range []*member{anna, ben} {
		h.asRoot("echo " + m.secret + " >" + m.name + ".secret\n" + strings.ReplaceAll(blocks[0]+blocks[1], "anna", m.name))
	}
	h.asRoot("eggss3 bucket chown --none team --dir /home")
	ben.isRefused("AccessDenied", ben.put("team/read-only", "again"))
	ben.reads("team/read-only", "replaced")
	anna.reads("anna/private-anna", "two")
	_, err := ben.get("anna/anna/put/file")
	ben.isRefused("AccessDenied", err)
}

// useClients has members and an outsider run aws cli and rclone. A sync deleted a colleague's private file, and a move
// made one readable for all.
func useClients(anna, ben, olga *member) {
	t := anna.t
	anna.do("mkdir -p team/p/closed; echo open >team/p/open; echo closed >team/p/closed/f; chmod 700 team/p/closed; " +
		"head -c 9M /dev/urandom >team/large; chmod 600 team/large")
	for m, want := range map[*member]string{anna: "anna team", ben: "ben team", olga: "olga"} {
		if got := m.client("rclone lsf :s3: | tr -d / | xargs"); got != want+"\n" {
			t.Errorf("%s sees the buckets %q, want %q", m.name, got, want)
		}
	}
	ben.client("aws s3 sync s3://team/p p; test -s p/open; test ! -e p/closed; echo new >p/new; rm p/open; " +
		"aws s3 sync --delete p s3://team/p; echo more >more; rclone copy more :s3:team/p")
	anna.do("test ! -e team/p/open; echo changed >>team/p/new; echo changed >>team/p/more")
	anna.reads("team/p/closed/f", "closed\n")
	anna.client("aws s3 mv s3://team/large s3://team/moved")
	anna.do("test $(stat -c %%a:%%s team/moved) = 600:%d", 9<<20)
	for _, denied := range []string{"aws s3 cp s3://team/p/new .", "rclone --retries 1 lsf :s3:team"} {
		if got := olga.client(denied + " 2>&1 || echo failed"); !strings.Contains(got, "403") {
			t.Errorf("the outsider runs %s: %s", denied, got)
		}
	}
}

// workInTurn checks that neither member loses a right, reads the other's private file, or gets around a quota.
func workInTurn(anna, ben *member) {
	t := anna.t
	for _, pair := range [][2]*member{{anna, ben}, {ben, anna}} {
		m, other := pair[0], pair[1]
		changeInTurn(m, m, m.name)
		changeInTurn(m, other, "team")
		for _, bucket := range []string{m.name, "team"} {
			path := bucket + "/private-" + m.name
			m.do("umask 077; printf one >%s; chmod 600 %[1]s", path)
			require.NoError(t, m.put(path, "two"))
			m.reads(path, "two")
			_, err := other.get(path)
			other.isRefused("AccessDenied", err)
			if _, err := other.shell("cat %s", path); err == nil {
				t.Errorf("%s reads %s on the mount", other.name, path)
			}
		}
		m.exceedQuota()
		m.isRefused("AccessDenied", m.put(other.name+"/spill", "x"))
		m.isRefused("AccessDenied", m.s3.MakeBucket(t.Context(), "more", minio.MakeBucketOptions{}))
		m.isRefused("AccessDenied", m.s3.RemoveBucket(t.Context(), m.name))
	}
}

// changeInTurn has one member create a file each way, and the second replace, delete and undelete it the other way.
func changeInTurn(first, second *member, bucket string) {
	t, ctx := first.t, first.t.Context()
	path := fmt.Sprintf("%s/%s/put/file", bucket, first.name)
	require.NoError(t, first.put(path, "put"))
	second.do("printf ' and appended' >>%s; touch %s/beside", path, filepath.Dir(path))
	first.reads(path, "put and appended")
	second.do("rm %s", path)
	wait.NoError(t, "the undelete", func() error { _, err := second.shell("eggs undelete %s", path); return err })
	first.reads(path, "put and appended")

	key := first.name + "/written/file"
	path = bucket + "/" + key
	first.do("mkdir %s; printf written >%s", filepath.Dir(path), path)
	require.NoError(t, second.put(path, "replaced"))
	first.reads(path, "replaced")
	last, err := second.s3.StatObject(ctx, bucket, key, minio.StatObjectOptions{})
	require.NoError(t, err)
	require.NoError(t, second.s3.RemoveObject(ctx, bucket, key, minio.RemoveObjectOptions{}))
	first.do("test ! -e %s", path)
	_, err = second.s3.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: bucket, Object: key},
		minio.CopySrcOptions{Bucket: bucket, Object: key, VersionID: last.VersionID})
	require.NoError(t, err)
	first.do("printf ' again' >>%s", path)
	second.reads(path, "replaced again")
}
