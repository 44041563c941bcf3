package gateway

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/internal/testing/memcluster"
)

// TestReusedMemory: the server overwrites the strings of a request when it is answered, and each object is still found,
// by a client that answers from memory.
func TestReusedMemory(t *testing.T) {
	w := newWorld(t, memcluster.Config{})
	g := gatewayTo(w, "/")
	makeBucket(t, g, "bucket", auth.Account{})
	var all sync.WaitGroup
	for worker := range 16 {
		memory := make([]byte, 100)
		request := func(i int, f func(bucket, key string)) {
			text := unsafe.String(&memory[0], copy(memory, fmt.Sprintf("bucketdir/%d-%04d", worker, i)))
			f(text[:6], text[6:])
		}
		all.Go(func() {
			for i := range 40 {
				request(i, func(bucket, key string) {
					_, err := g.PutObject(bg, s3response.PutObjectInput{
						Bucket: &bucket, Key: &key, Body: strings.NewReader(key), ContentLength: pointer(int64(len(key))),
					})
					if err != nil {
						t.Error(key, err)
					}
				})
			}
			for i := range 40 {
				request(i, func(bucket, key string) {
					out, err := g.GetObject(bg, &s3.GetObjectInput{Bucket: &bucket, Key: &key})
					if err != nil {
						t.Error(key, err)
						return
					}
					if b, err := io.ReadAll(out.Body); err != nil || string(b) != key {
						t.Errorf("%s has %q, %v", key, b, err)
					}
				})
			}
		})
	}
	all.Wait()
}

var _ client.API = cluster{}
