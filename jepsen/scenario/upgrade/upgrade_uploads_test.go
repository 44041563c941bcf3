//go:build upgrade

package upgrade

import (
	"testing"
	"time"

	"eggsfs/internal/testing/require"
	"eggsfs/jepsen/scenario"
)

// uploadFunctions defines shell functions for multipart uploads. The files of an upload are named by its key's last
// part. In the end, its object has the parts in KEY.body.
const uploadFunctions = `
	begin() {
		s3 "bucket/$1?uploads=" -X POST -H 'x-amz-meta-color: blue' | grep -oP '<UploadId>\K[^<]+' >${1##*/}.id
	}
	part() {
		local f=${1##*/}; head -c $3 /dev/urandom | tee -a $f.body >part
		s3 "bucket/$1?partNumber=$2&uploadId=$(<$f.id)" -T part
		echo "<Part><PartNumber>$2</PartNumber><ETag>$(md5sum <part | cut -c-32)</ETag></Part>" >>$f.parts
	}
	finish() {
		local f=${1##*/}
		s3 "bucket/$1?uploadId=$(<$f.id)" -H 'Content-Type: application/xml' \
			-d "<CompleteMultipartUpload>$(<$f.parts)</CompleteMultipartUpload>" | grep CompleteMultipartUploadResult
		s3 bucket/$1 -D headers | cmp - $f.body; grep -i 'x-amz-meta-color: blue' headers
	}
	start() { for key in $1-top $1/$1-one $1/$1-two $1/$1-aborted; do begin $key; done
		part $1-top 1 100; part $1/$1-one 1 200000; part $1/$1-two 1 5M; part $1/$1-aborted 1 100; }
	again() { for key in $1-top $1/$1-one $1/$1-two; do finish $key; done; }
	resume() {
		s3 'bucket?uploads=' | grep "$(<$1-aborted.id)"; s3 "bucket/$1/$1-aborted?uploadId=$(<$1-aborted.id)" -X DELETE
		part $1/$1-two 2 100; again $1
	}
`

// uploadsAcrossReleases: gateways of the release and of this checkout add parts to each other's multipart uploads,
// complete and abort them, and answer a repeated completion. Nothing is left of the uploads.
func uploadsAcrossReleases(t *testing.T, r release) {
	c := scenario.Start(t, 1, "--block-services", "3", "--reserve", "1 MiB")
	g, err := c.StartGateway(t.Context())
	require.NoError(t, err)
	dir := t.TempDir()
	run := func(script string) {
		t.Helper()
		scenario.Sh(t, "%s", "cd "+dir+"; "+assertions+"\n"+s3Function(g)+uploadFunctions+script)
	}
	serve := func(bin string) {
		c.StopGateway(time.Minute) // a killed one keeps its delegations for as long as a request of the next may wait
		g.URL, err = c.ServeS3Of(t.Context(), bin)
		require.NoError(t, err)
	}
	run(`s3 bucket -X PUT; start new`)
	serve(r.bin)
	run(`start old; resume new`)
	serve(scenario.Binaries())
	run(`resume old; again new`)
	serve(r.bin)
	run(`again old`)
	if left := scenario.Run(t, c, "find", "/bucket", "-name", ".eggss3*"); left != "" {
		t.Errorf("uploads are left: %s", left)
	}
}
