package whole

import "time"

// Files in use. Every run has a job, which works during each fault. checkStatus and settle include its files.
func init() {
	reboot := operation{name: "reboot", by: operator, cost: 2, notIn: presentSeeds, do: (*model).workWithoutNode}
	away := operation{name: "mount-away", by: operator, cost: 1, notIn: presentSeeds, do: (*model).mountAway}
	features = append(features, feature{
		operations: []operation{reboot, away},
		release:    (*model).releaseJob,
		last: func(m *model) {
			if m.enables(reboot.name) && !m.done[reboot.name] {
				reboot.do(m)
			}
		},
	})
}

// workWithoutNode has the job store spans on two nodes.
func (m *model) workWithoutNode() {
	m.restart([]*Server{pick(m, m.Servers)}, m.job.work)
	time.Sleep(10 * time.Second) // for clients to try the node's disks again
	m.job.work()
}

func (m *model) mountAway() {
	if !m.hasThinVersions {
		m.job.loseNetwork()
	}
}

func (m *model) releaseJob() {
	if m.enables("mount-away") { // thinning no longer matters
		m.job.loseNetwork()
	}
	m.job.end()
	if m.backup != nil { // a restore has brought back a checkpoint without a writer
		m.skipClocks(3 * time.Hour)
	}
}
