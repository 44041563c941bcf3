package transfer

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/maintenance/fsnode"
	"eggsfs/internal/testing/bubble"
	"eggsfs/internal/testing/memcluster"
	"eggsfs/internal/testing/memnet"
	"eggsfs/internal/testing/require"
)

// TestAdmitStream: only as many large files go to hard disks at a time as get spans of full size. Small files and
// files for flash don't wait, and a file that fails or ends makes way for the next.
func TestAdmitStream(t *testing.T) {
	for class, want := range map[uint8]int{eggs.ClassHDD: 8, eggs.ClassFlash: copyFiles} {
		bubble.Run(t, func(t *testing.T) {
			c := memcluster.New(t, memcluster.Config{Network: memnet.New(1).Host("127.0.0.1"), Class: class}).Client()
			side := &cluster{tree: c, c: c, streams: semaphore.NewWeighted(streamBytes)}
			var open []fsnode.Draft
			create := func(name string, size int64) error {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				root := side.node(&client.Attr{ID: eggs.Root}, "/")
				d, err := root.Create(ctx, name, &fsnode.Attrs{Kind: syscall.S_IFREG, Size: size}, nil)
				if err == nil {
					open = append(open, d)
				}
				return err
			}
			if create("a/b", 1<<30) == nil {
				t.Fatal("an invalid name was accepted")
			}
			for i := range copyFiles {
				if err := create(fmt.Sprint(i), 1<<30); !errors.Is(err, context.DeadlineExceeded) {
					require.NoError(t, err)
				}
			}
			if len(open) != want {
				t.Fatalf("class %d: %d files are open, want %d", class, len(open), want)
			}
			require.NoError(t, create("small", 4<<20))
			open[0].Abort()
			require.NoError(t, create("next", 1<<30))
			for _, d := range open {
				d.Abort()
			}
		})
	}
}
