package actor

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
)

// Self returns the actor of this process, without key and host, which the node takes from the connection.
var Self = sync.OnceValue(func() Actor {
	cgroups, _ := os.ReadFile("/proc/self/cgroup") // other systems have no jobs
	uid := os.Getuid()
	return Actor{
		UID: uint32(max(uid, 0)), HasUID: uid >= 0, Program: filepath.Base(os.Args[0]), Job: JobOf(string(cgroups)),
	}
})

var (
	// Newer versions of Slurm name the cgroup by a unique id of 14 characters instead of the job's number.
	slurmJob = regexp.MustCompile(`slurm[^\n]*?/(?:job_(\d+)|(s[0-9A-Z]{13}))\b`)
	pod      = regexp.MustCompile(`pod([0-9a-f]{8}(?:[-_]?[0-9a-f]{4}){3}[-_]?[0-9a-f]{12})`)
	unit     = regexp.MustCompile(`/system\.slice/(?:[^/\n]+\.slice/)*([^/\n]+\.(?:service|scope))`)
)

// JobOf returns the Slurm job, the pod or the system's unit that the content of /proc/PID/cgroup names, or "".
func JobOf(cgroups string) string {
	if m := slurmJob.FindStringSubmatch(cgroups); m != nil {
		return m[1] + m[2]
	}
	if m := pod.FindStringSubmatch(cgroups); m != nil {
		return "pod/" + strings.ReplaceAll(m[1], "_", "-")
	}
	if m := unit.FindStringSubmatch(cgroups); m != nil {
		return strings.Clone(m[1])
	}
	return ""
}

// IsUnit reports whether a job is a systemd unit. Unlike other jobs, one such as cron.service works for many users.
func IsUnit(job string) bool {
	return strings.HasSuffix(job, ".service") || strings.HasSuffix(job, ".scope")
}
