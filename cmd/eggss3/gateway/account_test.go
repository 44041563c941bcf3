package gateway

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3response"

	"eggsfs/client"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
)

// signedBy is the context of a request of an account.
type signedBy struct {
	context.Context
	access string
}

func (s signedBy) Value(key any) any {
	if key == "account" {
		return auth.Account{Access: s.access}
	}
	return s.Context.Value(key)
}

// TestAccessKeysTakeTurns: on a slow link, an upload does not wait for all those of another account with the same uid.
func TestAccessKeysTakeTurns(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		const host, uploads = "127.0.0.2", 24
		network := memnet.New(1)
		w := newWorld(t, memcluster.Config{Nodes: 3, Disks: 2, Network: network.Host("127.0.0.1")})
		g := New(w.ClientWith(client.Options{Network: network.Host(host)}), "/", slog.New(slog.DiscardHandler))
		makeBucket(t, g, "bucket", auth.Account{})
		network.SetRate(host, 4<<20)
		data := bytes.Repeat([]byte("x"), 2<<20)
		var stored atomic.Int64
		put := func(access, key string) {
			_, err := g.PutObject(signedBy{bg, access}, s3response.PutObjectInput{
				Bucket: pointer("bucket"), Key: &key, Body: bytes.NewReader(data), ContentLength: pointer(int64(len(data))),
			})
			if stored.Add(1); err != nil {
				t.Error(key, err)
			}
		}
		var all sync.WaitGroup
		defer all.Wait()
		for i := range uploads {
			all.Go(func() { put("many", fmt.Sprint(i)) })
		}
		time.Sleep(time.Second)
		put("one", "late")
		if n := stored.Load(); n > uploads/2 {
			t.Errorf("the other account's upload was number %d", n)
		}
	})
}
