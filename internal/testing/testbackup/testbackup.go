// Package testbackup writes the backup of a test's cluster in one call.
package testbackup

import (
	"context"
	"io"
	"math/rand/v2"
	"time"

	"eggsfs/client"
	"eggsfs/internal/maintenance/backup"
)

// Write is backup.Online.Copy and Finish with the system's clock and temporary directory.
func Write(ctx context.Context, c *client.Client, to io.Writer, progress func(float64)) (backup.Totals, error) {
	o := backup.Online{Client: c, Clock: time.Now, ID: rand.Uint64()}
	totals, err := o.Copy(ctx, to, progress)
	if err != nil {
		return totals, err
	}
	return totals, o.Finish(ctx)
}
