package actor

import (
	"math"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestMessageIsBoundedText(t *testing.T) {
	for _, letter := range []string{"x", "€", "a\xff"} {
		long := strings.Repeat(letter, 1000)
		m := Actor{Key: 1, Host: long, UID: math.MaxUint32, HasUID: true, Program: long, Job: long}.Wire()
		if m.SizeVT() > MaxBytes || !utf8.ValidString(m.Host+m.Program+m.Job) {
			t.Errorf("%d bytes: %q, %q, %q", m.SizeVT(), m.Host, m.Program, m.Job)
		}
	}
}

func TestRootDiffersFromUnknownUser(t *testing.T) {
	for _, a := range []Actor{{Program: "rm"}, {Program: "rm", HasUID: true}} {
		if got := FromWire(a.Wire()); got != a {
			t.Errorf("got %+v, want %+v", got, a)
		}
	}
}

func TestJobOf(t *testing.T) {
	const id = "0f8c1d2e-1111-4222-8333-abcdef012345"
	for _, c := range []struct{ cgroups, want string }{
		{"", ""},
		{"0::/user.slice/user-1000.slice/session-3.scope", ""},
		{"0::/system.slice/slurmstepd.scope/job_4711/step_0/user/task_0", "4711"},
		{"0::/system.slice/slurmstepd.scope/s5K1KKYAYG5D00/step_0/user/task_0", "s5K1KKYAYG5D00"},
		{"5:pids:/system.slice/slurmd.service\n4:memory:/slurm/uid_1202/job_12/step_batch", "12"},
		{"0::/kubepods/burstable/pod" + id + "/abc", "pod/" + id},
		{"0::/../kubepods-besteffort-pod" + strings.ReplaceAll(id, "-", "_") + ".slice/cri-1.scope", "pod/" + id},
		{"0::/system.slice/system-purge.slice/purge@a.service", "purge@a.service"},
	} {
		if got := JobOf(c.cgroups + "\n"); got != c.want {
			t.Errorf("JobOf(%q) = %q, want %q", c.cgroups, got, c.want)
		}
	}
}
