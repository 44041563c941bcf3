// Command s3load measures a server that speaks S3, for `make bench SUITE=s3`. It prints results as `eggs bench -o json`
// does.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"eggsfs/internal/settings/units"
)

// deleteBatch is how many keys one request deletes: the most that S3 allows.
const deleteBatch = 1000

// load is one run.
type load struct {
	c       *s3.Client
	bucket  string
	prefix  string
	size    int // bytes of an object
	callers int
	count   int
	limit   time.Duration
	pids    string
	cold    bool
	deep    bool
	body    []byte
	made    atomic.Int64 // objects with numbers below it exist
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "s3load:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	l := &load{}
	endpoint := flag.String("endpoint", "", "URL of the server")
	access := flag.String("access", "", "access key")
	secret := flag.String("secret", "", "secret key")
	only := flag.String("only", "put,get", "some of put, get, reget, write, read, reread, list, delete, in this order")
	flag.StringVar(&l.bucket, "bucket", "bench", "made if it is missing")
	flag.StringVar(&l.prefix, "prefix", "t/", "of the keys")
	flag.BoolVar(&l.deep, "deep", false, "keys as in Zarr 3, such as c/17/0/0: each has two directories of its own")
	flag.IntVar(&l.size, "size", 1024, "bytes of an object")
	flag.IntVar(&l.callers, "callers", 1, "requests at a time")
	flag.IntVar(&l.count, "count", 1000, "objects at most")
	l.limit = time.Hour
	flag.Func("limit", "how long one action takes at most (default 1h)", func(text string) (err error) {
		l.limit, err = units.ParseDuration(text)
		return err
	})
	flag.StringVar(&l.pids, "pids", "", "processes whose CPU counts")
	flag.BoolVar(&l.cold, "cold", false, "drop the page cache before get and read, but not reget and reread (as root)")
	flag.Parse()
	l.c = s3.New(s3.Options{
		BaseEndpoint: endpoint, Region: "us-east-1", UsePathStyle: true, RetryMaxAttempts: 1,
		Credentials:                credentials.NewStaticCredentialsProvider(*access, *secret, ""),
		RequestChecksumCalculation: aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation: aws.ResponseChecksumValidationWhenRequired,
	})
	l.body = make([]byte, l.size)
	rand.NewChaCha8([32]byte{1}).Read(l.body)
	if _, err := l.c.HeadBucket(ctx, &s3.HeadBucketInput{Bucket: &l.bucket}); err != nil {
		if _, err := l.c.CreateBucket(ctx, &s3.CreateBucketInput{Bucket: &l.bucket}); err != nil {
			return err
		}
	}
	var results []result
	for action := range strings.SplitSeq(*only, ",") {
		f, err := l.measure(ctx, action)
		if err != nil {
			return fmt.Errorf("%s: %w", action, err)
		}
		results = append(results, f)
	}
	return json.NewEncoder(os.Stdout).Encode(results)
}

// measure does one action until the objects or the time are over.
func (l *load) measure(ctx context.Context, action string) (result, error) {
	do := map[string]func(context.Context, int) error{
		"put": l.put, "write": l.put, "get": l.get, "reget": l.get, "read": l.get, "reread": l.get,
	}[action]
	switch action {
	case "list":
		return l.list(ctx)
	case "delete":
		return l.delete(ctx)
	}
	if do == nil {
		return result{}, errors.New("no such action")
	}
	count, writes := l.count, action == "put" || action == "write"
	if !writes {
		count = min(count, int(l.made.Load()))
	}
	if l.cold && (action == "get" || action == "read") {
		syscall.Sync() // dirty pages are not dropped
		if err := os.WriteFile("/proc/sys/vm/drop_caches", []byte("3"), 0o200); err != nil {
			return result{}, fmt.Errorf("--cold: cannot drop the page cache: %w", err)
		}
	}
	m := newMeter(l.pids)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var wait sync.WaitGroup
	for range l.callers {
		wait.Go(func() {
			for m.since() < l.limit && ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= count {
					return
				}
				begin := time.Now()
				if err := do(ctx, i); err != nil {
					cancel(err)
					return
				}
				m.add(time.Since(begin), 1)
			}
		})
	}
	wait.Wait()
	if err := context.Cause(ctx); err != nil {
		return result{}, err
	}
	f := m.result(action)
	if writes {
		l.made.Store(int64(f.Count))
	}
	if action == "write" || action == "read" || action == "reread" { // by MiB
		mib := float64(l.size) / (1 << 20)
		f.Rate, f.CPU = f.Rate*mib, f.CPU/mib
	}
	return f, nil
}

func (l *load) key(i int) *string {
	if l.deep {
		return aws.String(fmt.Sprintf("%sc/%d/0/0", l.prefix, i))
	}
	return aws.String(fmt.Sprintf("%s%08d", l.prefix, i))
}

func (l *load) put(ctx context.Context, i int) error {
	head := binary.LittleEndian.AppendUint64(nil, uint64(i)) // no two objects are alike
	head = head[:min(len(head), l.size)]
	body := &joined{head: head, rest: l.body[len(head):]}
	_, err := l.c.PutObject(ctx, &s3.PutObjectInput{
		Bucket: &l.bucket, Key: l.key(i), Body: body, ContentLength: aws.Int64(int64(l.size)),
	}, s3.WithAPIOptions(v4.SwapComputePayloadSHA256ForUnsignedPayloadMiddleware))
	return err
}

func (l *load) get(ctx context.Context, i int) error {
	out, err := l.c.GetObject(ctx, &s3.GetObjectInput{Bucket: &l.bucket, Key: l.key(i)})
	if err != nil {
		return fmt.Errorf("%s: %w", *l.key(i), err)
	}
	defer out.Body.Close()
	n, err := io.Copy(io.Discard, out.Body)
	if err == nil && n != int64(l.size) {
		err = fmt.Errorf("%s has %d bytes, not %d", *l.key(i), n, l.size)
	}
	return err
}

// list lists all objects of the prefix, page by page. Its latencies are those of a page.
func (l *load) list(ctx context.Context) (result, error) {
	m := newMeter(l.pids)
	pages := s3.NewListObjectsV2Paginator(l.c, &s3.ListObjectsV2Input{Bucket: &l.bucket, Prefix: &l.prefix})
	for pages.HasMorePages() {
		begin := time.Now()
		page, err := pages.NextPage(ctx)
		if err != nil {
			return result{}, err
		}
		m.add(time.Since(begin), len(page.Contents))
	}
	f := m.result("list")
	if f.Count != l.count {
		return f, fmt.Errorf("%d objects are listed, not %d", f.Count, l.count)
	}
	return f, nil
}

// delete deletes all objects, one batch after the other. Its latencies are those of a batch. It fails if a key or a
// directory is left.
func (l *load) delete(ctx context.Context) (result, error) {
	keys := make([]types.ObjectIdentifier, l.count)
	for i := range keys {
		keys[i].Key = l.key(i)
	}
	m := newMeter(l.pids)
	for batch := range slices.Chunk(keys, deleteBatch) {
		begin := time.Now()
		out, err := l.c.DeleteObjects(ctx, &s3.DeleteObjectsInput{
			Bucket: &l.bucket, Delete: &types.Delete{Objects: batch},
		})
		if err != nil {
			return result{}, err
		}
		if len(out.Errors) > 0 {
			first := out.Errors[0]
			return result{}, fmt.Errorf("%s: %s", aws.ToString(first.Key), aws.ToString(first.Message))
		}
		m.add(time.Since(begin), len(batch))
	}
	f := m.result("delete")
	left, err := l.c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{
		Bucket: &l.bucket, Prefix: &l.prefix, Delimiter: aws.String("/"),
	})
	if err == nil && len(left.Contents)+len(left.CommonPrefixes) > 0 {
		err = fmt.Errorf("%d objects and %d directories are left", len(left.Contents), len(left.CommonPrefixes))
	}
	return f, err
}

// joined reads two slices as one, and can be rewound, as the client requires.
type joined struct {
	head, rest []byte
	at         int
}

func (j *joined) Read(p []byte) (n int, err error) {
	if j.at == len(j.head)+len(j.rest) {
		return 0, io.EOF
	}
	if j.at < len(j.head) {
		n = copy(p, j.head[j.at:])
	} else {
		n = copy(p, j.rest[j.at-len(j.head):])
	}
	j.at += n
	return n, nil
}

func (j *joined) Seek(offset int64, whence int) (int64, error) {
	from := []int{0, j.at, len(j.head) + len(j.rest)}[whence]
	j.at = from + int(offset)
	return int64(j.at), nil
}

var _ io.ReadSeeker = (*joined)(nil)
