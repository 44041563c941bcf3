package treewalk

import (
	"context"
	"fmt"
	"time"

	"eggsfs/client"
	"eggsfs/eggs"
)

// CheckObjectLocks fails with Kind Permission if an S3 object lock protects a version in a tree, also a removed one.
// Call it before removing a volume: nobody could restore that version afterwards, or release its legal hold.
func CheckObjectLocks(ctx context.Context, c *client.Client, root eggs.InodeID) error {
	return Walker{Client: c, Snapshots: true, Visit: func(e Entry) error {
		if e.ObjectLock.Protects(eggs.TimeOf(time.Now())) {
			return eggs.E("", eggs.Permission, fmt.Sprintf("%q has %s", e.Path[1:], e.ObjectLock))
		}
		return nil
	}}.Below(ctx, root, "/")
}
