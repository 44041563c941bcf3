package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"eggsfs/client"
	"eggsfs/cmd/eggss3/users"
	"eggsfs/eggs"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/require"
)

// served returns all operations that the gateway serves.
func served() []operation {
	all := slices.Clone(operations)
	for of, names := range subresources {
		for selector, methods := range names {
			for method := range strings.FieldsSeq(methods) {
				all = append(all, operation{method: method, of: of, selector: selector, name: settingsOf})
			}
		}
	}
	return all
}

// TestNeedsComplete: a new operation needs a decision about persons.
func TestNeedsComplete(t *testing.T) {
	unused := maps.Clone(needs)
	for _, o := range served() {
		isSetting := o.of == oneBucket && o.name == settingsOf && o.method != "GET"
		n := needs[o.key()]
		isTooLow := isSetting && n != manages
		if n == 0 || isTooLow {
			t.Errorf("%s has the need %d", o.key(), n)
		}
		delete(unused, o.key())
	}
	if len(unused) > 0 {
		t.Errorf("no operation has the keys of %v", unused)
	}
}

// site is a gateway to /home. Anna (1) and Ben (2) are in the group 9, and Olga (3) is not.
type site struct {
	*testing.T
	c                      *client.Client
	admin, anna, ben, olga *server
}

// make makes a directory if its path ends with a slash, and otherwise a file.
func (x site) make(name string, uid, gid, mode uint32) eggs.InodeID {
	x.Helper()
	dir, base := path.Split("/home/" + strings.TrimSuffix(name, "/"))
	parent, err := x.c.Walk(x.Context(), dir)
	require.NoError(x, err)
	o := client.CreateOptions{UID: uid, GID: gid, Mode: mode}
	if strings.HasSuffix(name, "/") {
		a, err := x.c.Mkdir(x.Context(), parent.ID, base, o)
		require.NoError(x, err)
		return a.ID
	}
	x.admin.expect(x.T, 200, "PUT /"+name, "x")
	return x.set(name, uid, gid, mode)
}

func (x site) stat(name string) client.Attr {
	x.Helper()
	a, err := x.c.Walk(x.Context(), "/home/"+name)
	require.NoError(x, err)
	return a
}

func (x site) set(name string, uid, gid, mode uint32) eggs.InodeID {
	x.Helper()
	a, err := x.c.SetAttr(x.Context(), x.stat(name).ID, client.SetAttr{UID: &uid, GID: &gid, Mode: &mode})
	require.NoError(x, err)
	return a.ID
}

func (x site) run(code int, args string) {
	x.Helper()
	if got := report(called(x.Context(), strings.Fields(args+" --dir /home")...)); got != code {
		x.Errorf("eggss3 %s: exit code %d, want %d", args, got, code)
	}
}

func (s *server) addPerson(t *testing.T, name string, uid int, groups string) *server {
	id := fmt.Sprint(uid)
	return s.addUser(t, name, "--dir", "/home", "--user", name, "--uid", id, "--gid", id, "--groups", groups)
}

// TestPersons has what the kernel can't judge. For the rest see TestPermissionsAreTheKernels. The subtests share a gateway.
func TestPersons(t *testing.T) {
	s := startServerIn(t, "home")
	x := site{t, s.w.Client(), s, s.addPerson(t, "anna", 1, "9"), s.addPerson(t, "ben", 2, "9"), s.addPerson(t, "olga", 3, "3")}
	for name, test := range map[string]func(site){
		"every operation": site.testEveryOperation, "above the bucket": site.testAboveBucket, "volumes": site.testVolumes,
		"lookups": site.testLookups, "uploads": site.testUploads, "copies": site.testCopies, "versions": site.testVersions,
		"owned bucket": site.testOwnedBucket, "grants of an admin": site.testAdminsGrants, "commands": site.testCommands,
		"new bucket": site.testNewBucket,
	} {
		t.Run(name, func(t *testing.T) { x.T = t; test(x) })
	}
}

// testEveryOperation: an outsider is denied each operation, and a member each change of the settings.
func (x site) testEveryOperation() {
	x.make("all/", 1, 9, 0o2770)
	x.make("all/f", 1, 9, 0o666)
	upload := x.anna.expect(x.T, 200, "POST /all/f?uploads", "").element("UploadId")
	for _, o := range served() {
		target := map[resource]string{allBuckets: "/", oneBucket: "/all", oneObject: "/all/f"}[o.of]
		request := o.method + " " + target + "?" + o.selector
		if o.selector == "uploadId" || o.selector == "partNumber" {
			request = o.method + " " + target + "?uploadId=" + upload + map[string]string{"PUT": "&partNumber=1"}[o.method]
		}
		body := map[string]string{"PUT": "<Document/>", "POST": "<Document/>"}[o.method]
		if o.name == "CreateMultipartUpload" { // which refuses a body before it checks the access
			body = ""
		}
		switch r := x.olga.send(x.T, request, body); {
		case o.name == "CreateBucket" && strings.Contains(r.body, "BucketAlreadyExists"):
		case o.name == "ListBuckets" && r.status == 200 && !strings.Contains(r.body, "<Name>all<"):
		case o.name == "PostObject":
			if r := x.olga.post(x.T, "all", signedForm("olga", testSecret, "all", "up/f", time.Hour)...); r.status != 403 {
				x.Errorf("the outsider's form: %v", r)
			}
		case r.status != 403:
			x.Errorf("the outsider's %s: %d %s", request, r.status, r.body)
		}
		if needs[o.key()] == manages {
			x.anna.expect(x.T, 403, request, body)
		}
	}
	x.ben.expect(x.T, 200, "GET /", "").has(x.T, "<Name>all<")
	x.ben.expect(x.T, 409, "PUT /all", "").has(x.T, "BucketAlreadyOwnedByYou")
	if r := x.ben.post(x.T, "all", signedForm("ben", testSecret, "all", "up/f", time.Hour)...); r.status != 204 ||
		x.stat("all/up/f").UID != 2 {
		x.Errorf("the member's form: %v", r)
	}
}

func (x site) testAboveBucket() {
	x.make("below/", 3, 3, 0o777)
	x.make("below/f", 3, 3, 0o644)
	x.set("", 0, 9, 0o750)
	defer x.set("", 0, 0, 0o755)
	x.olga.expect(x.T, 403, "GET /below/f", "")
	x.ben.expect(x.T, 200, "GET /below/f", "")
}

// testVolumes: mounts don't enter volumes, whatever their modes.
func (x site) testVolumes() {
	memcluster.MakeVolume(x.T, x.c, x.stat("").ID, "volume", nil)
	memcluster.MakeVolume(x.T, x.c, x.make("outer/", 1, 1, 0o777), "inner", nil)
	for _, dir := range []string{"volume", "outer/inner"} {
		x.set(dir, 1, 1, 0o777)
		x.make(dir+"/secret", 1, 1, 0o666)
		x.anna.expect(x.T, 403, "GET /"+dir+"/secret", "")
		x.anna.expect(x.T, 403, "PUT /"+dir+"/new", "")
		x.anna.expect(x.T, 403, "DELETE /"+dir+"/secret", "")
	}
	if list := x.anna.expect(x.T, 200, "GET /outer", "").body; strings.Contains(list, "secret") {
		x.Errorf("the list enters the volume: %s", list)
	}
	x.run(exitOK, "bucket chown anna volume")
	x.anna.expect(x.T, 200, "GET /volume/secret", "")
	x.ben.expect(x.T, 403, "GET /volume/secret", "")
}

// testLookups: what clients get for the answers of the machine's id(1). For outages see package users.
func (x site) testLookups() {
	x.make("lookups/", 0, 9, 0o770)
	add := func(access, login string, uid uint32) *server {
		u := users.User{Access: access, Secret: testSecret, Login: login, UID: uid}
		require.NoError(x, users.New(x.c, "/home").Add(x.Context(), u))
		return &server{w: x.admin.w, listen: x.admin.listen, access: access}
	}
	x.admin.addUser(x.T, "known", "--dir", "/home", "--user", "root").expect(x.T, 200, "GET /lookups", "")
	add("other-uid", "root", 7).expect(x.T, 403, "GET /lookups", "")
	add("unknown", "no-such-login", 7).expect(x.T, 503, "GET /lookups", "").has(x.T, "SlowDown")
	x.run(exitUsage, "user forget-group lab")
	x.run(exitNotFound, "user forget-group 3000")

	x.Setenv("PATH", x.TempDir())
	add("without-id", "root", 8).expect(x.T, 503, "GET /lookups", "")
	err := called(x.Context(), "user", "add", "new", "--user", "root", "--dir", "/home")
	if text := withAdvice(err); !strings.Contains(text, "--uid, --gid and --groups") || strings.Contains(text, "a node") ||
		report(err) != exitUnreachable {
		x.Errorf("user add without id(1): %s", text)
	}
}

// testUploads: others can't reach an upload, and its owner can abort it after he has lost access.
func (x site) testUploads() {
	x.make("uploads/", 0, 9, 0o2770)
	x.make("uploads/d/", 1, 9, 0o770)
	id := x.ben.expect(x.T, 200, "POST /uploads/d/f?uploads", "").element("UploadId")
	upload := "/uploads/d/f?uploadId=" + id
	x.ben.expect(x.T, 200, "PUT "+upload+"&partNumber=1", "x")
	x.anna.expect(x.T, 404, "DELETE "+upload, "")
	if list := x.anna.expect(x.T, 200, "GET /uploads?uploads", "").body; strings.Contains(list, id) {
		x.Errorf("another user lists the upload: %s", list)
	}
	dir := "uploads/.eggss3/" + id
	if a := x.stat(dir); a.UID != 0 || a.Mode&0o77 != 0 {
		x.Errorf("a user can move files into the upload, which has the owner %d and the mode %o", a.UID, a.Mode)
	}
	x.set(dir, 2, 2, 0o700)
	x.ben.expect(x.T, 404, "GET "+upload, "")
	x.set(dir, 0, 0, 0o700)
	x.set("uploads/d", 1, 9, 0o700)
	x.ben.expect(x.T, 204, "DELETE "+upload, "")
	if _, err := x.c.Walk(x.Context(), "/home/uploads/.eggss3"); err == nil {
		x.Error("the aborted upload has left its directory")
	}
}

// testCopies: a move through S3 made a private file readable for all.
func (x site) testCopies() {
	released := x.admin.addUser(x.T, "copier", "--dir", "/home", "--uid", "1", "--gid", "1")
	for bucket, by := range map[string]*server{"copies": x.anna, "of-users": released, "plain": released} {
		if bucket == "plain" {
			by.expect(x.T, 200, "PUT /plain", "")
		} else if x.make(bucket+"/", 1, 1, 0o755); by == released {
			x.run(exitOK, "bucket chown copier "+bucket)
		}
		x.make(bucket+"/a", 1, 1, 0o750)
		x.make(bucket+"/replaced", 1, 1, 0o604)
		by.expect(x.T, 200, "PUT /"+bucket+"/b", strings.Repeat("b", 5<<20))
		x.set(bucket+"/b", 1, 1, 0o604)
		for _, to := range []string{"copy", "replaced"} {
			by.expect(x.T, 200, "PUT /"+bucket+"/"+to+"\nx-amz-copy-source: "+bucket+"/a", "")
		}
		upload := "/" + bucket + "/parts?uploadId=" + by.expect(x.T, 200, "POST /"+bucket+"/parts?uploads", "").element("UploadId")
		parts := ""
		for i, from := range []string{"b", "a"} {
			r := by.expect(x.T, 200, fmt.Sprintf("PUT %s&partNumber=%d\nx-amz-copy-source: %s/%s", upload, i+1, bucket, from), "")
			parts += fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", i+1, r.element("ETag"))
		}
		by.expect(x.T, 200, "POST "+upload, "<CompleteMultipartUpload>"+parts+"</CompleteMultipartUpload>")
		want := map[string]uint32{"copy": 0o750, "parts": 0o600, "replaced": 0o604}
		if bucket == "plain" {
			want["copy"], want["parts"] = 0o644, 0o644
		} else if by == x.anna { // others can't read the source
			want["replaced"] = 0o600
		}
		for name, mode := range want {
			if got := x.stat(bucket + "/" + name).Mode; got != mode {
				x.Errorf("%s/%s has the mode %o, want %o", bucket, name, got, mode)
			}
		}
	}
}

// testVersions: lists of versions show no more than .snapshot, and a user can undo a delete but destroy nothing.
func (x site) testVersions() {
	x.make("versions/", 0, 9, 0o2770)
	x.admin.expect(x.T, 200, "PUT /versions?versioning", enableVersions)
	x.make("versions/d/", 1, 9, 0o700)
	x.make("versions/d/keep", 1, 9, 0o644)
	old := "/versions/d/hidden?versionId=" + x.anna.expect(x.T, 200, "PUT /versions/d/hidden", "x").header.Get(versionHeader)
	marker := x.anna.expect(x.T, 204, "DELETE /versions/d/hidden", "").header.Get(versionHeader)
	x.set("versions/d", 1, 9, 0o770)
	if list := x.ben.expect(x.T, 200, "GET /versions?versions", "").body; strings.Contains(list, "hidden") ||
		!strings.Contains(list, "keep") {
		x.Errorf("the list of a directory that has been opened: %s", list)
	}
	x.ben.expect(x.T, 403, "GET "+old, "")
	x.ben.expect(x.T, 403, "DELETE /versions/d/hidden?versionId="+marker, "")
	x.anna.expect(x.T, 200, "GET /versions?versions", "").has(x.T, "hidden")
	x.anna.expect(x.T, 204, "DELETE /versions/d/hidden?versionId="+marker, "")
	x.anna.expect(x.T, 403, "DELETE "+old, "").has(x.T, "Only admins")
	x.anna.expect(x.T, 200, "GET /versions/d/hidden", "")
}

// testOwnedBucket: unsigned requests act as nobody, also after the owner has left.
func (x site) testOwnedBucket() {
	cara := x.admin.addPerson(x.T, "cara", 4, "9")
	x.make("cara/", 4, 4, 0o755)
	x.make("cara/public", 4, 4, 0o644)
	x.make("cara/of-group", 4, 9, 0o640)
	x.run(exitOK, "bucket chown cara cara")
	x.ben.expect(x.T, 403, "GET /cara/public", "")
	cara.expect(x.T, 204, "PUT /cara?policy", policyOf("Allow * GetObject,PutObject cara/*"))
	cara.expect(x.T, 200, "PUT /cara?cors", "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin>"+
		"<AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>")
	for _, change := range []string{"user list", "user remove cara", "user add cara"} {
		x.run(exitOK, change)
		cara.expectAnonymous(x.T, 200, "GET /cara/public")
		cara.expectAnonymous(x.T, 403, "GET /cara/of-group")
		cara.expectAnonymous(x.T, 403, "PUT /cara/new")
		cara.expectAnonymous(x.T, 200, "OPTIONS /cara/new\nOrigin: http://a.test\nAccess-Control-Request-Method: PUT")
	}
}

// testAdminsGrants: a grant in a team's directory published private files, and an ACL locked the members out.
func (x site) testAdminsGrants() {
	for bucket, grant := range map[string][2]string{
		"by-policy": {"?policy", policyOf("Allow * GetObject by-policy/*")}, "by-acl": {"?acl\nx-amz-acl: public-read", ""},
	} {
		x.make(bucket+"/", 0, 9, 0o2770)
		x.make(bucket+"/public", 1, 9, 0o664)
		x.make(bucket+"/private", 1, 9, 0o600)
		x.admin.send(x.T, "PUT /"+bucket+"?ownershipControls",
			"<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>")
		x.admin.send(x.T, "PUT /"+bucket+grant[0], grant[1])
		x.admin.expectAnonymous(x.T, map[string]int{"by-policy": 200, "by-acl": 403}[bucket], "GET /"+bucket+"/public")
		x.admin.expectAnonymous(x.T, 403, "GET /"+bucket+"/private")
		x.ben.expect(x.T, 200, "PUT /"+bucket+"/public", "y")
		x.ben.expect(x.T, 403, "GET /"+bucket+"/private", "")
	}
}

func (x site) testCommands() {
	for _, flags := range []string{
		"--user=", "--groups 1", "--user x --admin", "--user x --uid 1 --gid 1", "--user x --uid 1 --groups 1",
		"--user x --uid 1 --gid 1 --groups 4294967296", "--user no-such-user-here",
	} {
		x.run(exitUsage, "user add refused "+flags)
	}
	x.run(exitUsage, "bucket chown --none anna ruled")
	x.run(exitNotFound, "bucket chown --none ruled")
	x.make("ruled/", 1, 9, 0o770)
	x.run(exitOK, "bucket chown anna ruled")
	x.anna.expect(x.T, 200, "PUT /ruled?lifecycle", "<LifecycleConfiguration><Rule><Status>Enabled</Status>"+
		"<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>")
	x.run(exitFailure, "bucket chown --none ruled")
	x.ben.expect(x.T, 403, "GET /ruled", "")
	x.anna.expect(x.T, 204, "DELETE /ruled?lifecycle", "")
	x.run(exitOK, "bucket chown --none ruled")
	x.ben.expect(x.T, 200, "GET /ruled", "")
}

// testNewBucket: a grant is enough for an account without a user. One with a user also needs rights on the mount.
func (x site) testNewBucket() {
	owner := x.admin.addUser(x.T, "maker", "--dir", "/home", "--uid", "5", "--gid", "5")
	service := x.admin.addUser(x.T, "service", "--dir", "/home", "--uid", "6", "--gid", "6")
	owner.expect(x.T, 200, "PUT /granted", "")
	owner.expect(x.T, 200, "PUT /granted/dir/a", "a")
	owner.expect(x.T, 204, "PUT /granted?policy", policyOf("Allow * GetObject,PutObject granted/*"))
	service.expect(x.T, 200, "GET /granted/dir/a", "")
	service.expect(x.T, 200, "PUT /granted/b", "b")
	service.expectAnonymous(x.T, 200, "GET /granted/dir/a")
	x.ben.expect(x.T, 403, "GET /granted/dir/a", "")
	x.set("granted", 5, 9, 0o750)
	x.ben.expect(x.T, 200, "GET /granted/dir/a", "")
}
