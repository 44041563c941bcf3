package repair_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"eggsfs/internal/blockstore/diskqueue"
	"eggsfs/internal/testing/require"
)

// sizedCluster is an example of the sizing guide.
type sizedCluster struct {
	nodes, disksEach int
	stored           float64 // bytes on a disk
	data             int64   // blocks of a span
}

// rebuild returns the time for some lost disks, which the repair rate or the network decides.
func (c sizedCluster) rebuild(lost int, blockSize int64) string {
	transfers := float64(lost) * c.stored / float64(blockSize) * float64(c.data+1)
	rate := diskqueue.Rate{Bytes: diskqueue.RepairRate(0, c.disksEach), Spinning: true}
	onDisks := rate.Duration(diskqueue.CostOf(blockSize, blockSize)).Seconds() / float64(c.nodes*c.disksEach-lost)
	onLinks := float64(blockSize) / networkSpeed / float64(c.nodes-lost/c.disksEach)
	switch hours := transfers * max(onDisks, onLinks) / 3600; {
	case hours < 1:
		return fmt.Sprintf("%.0f min", hours*60)
	case hours < 10:
		return fmt.Sprintf("%.1f h", hours)
	default:
		return fmt.Sprintf("%.0f h", hours)
	}
}

// TestSizingGuide: the reference's costs are the measured ones, and the guide's rebuild times follow from the disks'
// charges.
func TestSizingGuide(t *testing.T) {
	guide, err := os.ReadFile("../../../docs/guide/sizing.md")
	require.NoError(t, err)
	reference, err := os.ReadFile("../../../docs/reference/repair.md")
	require.NoError(t, err)
	pages := string(guide) + string(reference)
	examples := []sizedCluster{{4, 4, 0.6 * 16e12, 4}, {12, 16, 0.8 * 20e12, 4}, {120, 36, 0.8 * 20e12, 10}}
	rows := map[string][]string{}
	add := func(row, cell string) { rows[row] = append(rows[row], cell) }
	for _, cost := range []time.Duration{
		diskqueue.Rebuild8MiB, diskqueue.Rebuild4MiB, diskqueue.Rebuild1MiB, diskqueue.Rebuild110KB,
	} {
		add("time of all disks for each rebuilt MiB", fmt.Sprint(cost.Milliseconds(), " ms"))
	}
	for _, c := range examples {
		for what, size := range map[string]int64{"full spans": spanSize / c.data, "blocks of 1 MiB": 1 << 20} {
			add("rebuilding a disk: "+what, c.rebuild(1, size))
			add("rebuilding a node: "+what, c.rebuild(c.disksEach, size))
		}
	}
	for name, cells := range rows {
		if row := "| " + name + " | " + strings.Join(cells, " | ") + " |"; !strings.Contains(pages, row) {
			t.Errorf("the docs lack this row:\n%s", row)
		}
	}
}

// TestRepairTakesHalfOfADisk: at its default rate, repair uses at most about half of a hard disk's time with blocks of
// any size. Small blocks used to take 80 % of it.
func TestRepairTakesHalfOfADisk(t *testing.T) {
	rate := diskqueue.Rate{Bytes: diskqueue.RepairRate(0, 36), Spinning: true}
	for size := int64(4 << 10); size <= 32<<20; size *= 2 {
		share := diskqueue.TransferTime(size).Seconds() / rate.Duration(diskqueue.CostOf(size, size)).Seconds()
		if share < 0.35 || share > 0.55 {
			t.Errorf("blocks of %d bytes take %.2f of the time", size, share)
		}
	}
}
