package machine

import (
	"time"

	"github.com/prometheus/procfs"
)

// CPUTime returns the time that a process has spent in user and system mode.
func CPUTime(pid int) (time.Duration, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return 0, err
	}
	stat, err := p.Stat()
	return time.Duration(stat.CPUTime() * float64(time.Second)), err
}
