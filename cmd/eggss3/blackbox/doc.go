// Package blackbox tests eggss3 from outside, with clients that others wrote: awscli, s3cmd, rclone, restic, and
// MinIO's library for Go. They talk to two gateways of a cluster of real nodes that is also mounted.
//
// TestEntrances is here because it needs the gateway beside all other ways into the file system.
//
// Its tests take half a minute. Those with the build tag s3 take longer: `make long SUITE=s3`. One of them runs
// versitygw's own tests of S3. testdata/versity.txt lists which of them cannot pass, and why.
package blackbox
