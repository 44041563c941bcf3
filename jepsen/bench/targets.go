package main

import "slices"

const mibToMB = 1.048576

// How much worse than the baseline a row may be, as a factor.
const (
	// cpuTolerance is halfway to the regression that must show, a fifth.
	cpuTolerance = 1.1
	// timeTolerance is wider, because elapsed time includes the waits for a shared disk.
	timeTolerance = 1.25
	// eventTolerance is for starts and failovers, whose elections have random time-outs, and for idle nodes.
	eventTolerance = 1.5
	// spillSlackMiB is a 16th of what the many writers write. Which of them has to spill is a matter of chance.
	spillSlackMiB = 64
)

// targets are what EggsFS is to reach, by the keys of the rows. None is a speed of one machine: speeds are compared
// with what the same run has measured.
var targets = slices.Concat(baselineTargets(), peerTargets(), streamTargets(), []Target{
	{Key: "idle.memory", Op: "≤", Limit: 300},
	{Key: "mount.dataset:memory", Op: "<", Limit: 512},
	{Key: "behind.dataset:memory", Op: "<", Limit: 512},
	{Key: "library.large:memory", Op: "<", Limit: 512},
	{Key: "mount.large:memory", Op: "<", Limit: 300},
	{Key: "notls.large:memory", Op: "<", Limit: 300},

	{Key: "direct.large.1.read:client", Op: "≤", Times: 1, Of: "mount.large.1.read:client", Label: "the default"},
	{Key: "direct.large.4.read:client", Op: "≤", Times: 1, Of: "mount.large.4.read:client", Label: "the default"},
	{Key: "cached.again.read", Op: "≥", Times: 0.8, Of: "plain.again.read", Label: "plain folder"},

	{Key: "metrics.scraped.create", Op: "≥", Times: 0.95, Of: "metrics.none.create", Label: "without"},
	{Key: "metrics.scraped.stat", Op: "≥", Times: 0.95, Of: "metrics.none.stat", Label: "without"},

	{Key: "slow.one.random:p99", Op: "≤", Times: 3, Of: "slow.none.random:p99", Label: "healthy disks"},

	// Time-outs decide these two.
	{Key: "failover.SIGSTOP", Op: "<", Limit: 3},
	{Key: "failover.cut", Op: "<", Limit: 3},

	{Key: "large.tenth", Op: "≥", Times: 0.8, Of: "large.tenth.before", Label: "a new cluster"},
	{Key: "large.after", Op: "≥", Times: 0.8, Of: "large.before", Label: "a new cluster"},
	{Key: "large.fill", Op: "≥", Times: 0.8, Of: "large.tenth.fill", Label: "the first tenth"},
	{Key: "large.tenth.stat", Op: "≥", Times: 0.8, Of: "large.tenth.before.stat", Label: "a new cluster"},
	{Key: "large.after.stat", Op: "≥", Times: 0.8, Of: "large.before.stat", Label: "a new cluster"},
	{Key: "large.memory", Op: "<", Limit: 300},
})

// keys returns each row of each system.
func keys(systems []string, rows ...string) (all []string) {
	for _, system := range systems {
		for _, row := range rows {
			all = append(all, system+"."+row)
		}
	}
	return all
}

// baselineTargets find regressions. CPU time is judged only where a trial lasts about a second or more, because the
// kernel reports it in steps of 10 ms for each process.
func baselineTargets() (all []Target) {
	add := func(op string, times float64, keys ...string) {
		for _, key := range keys {
			all = append(all, Target{Key: key, Op: op, Times: times, Baseline: true, Label: "baseline"})
		}
	}
	library, mount, mounts := []string{"library"}, []string{"mount"}, []string{"mount", "behind"}
	streams := []string{"large.1.write", "large.4.write", "large.1.read", "large.4.read"}

	ratesOfLibrary := slices.Concat(keys(library, streams...),
		keys(library, "1k.1.create", "1k.16.create", "1k.256.create", "1k.16.mkdir", "1k.16.unlink"))
	for _, key := range ratesOfLibrary {
		add("≤", cpuTolerance, key+":cpu")
	}
	ratesOfMounts := slices.Concat(keys(mount, streams...),
		keys(mount, "1k.1.mkdir", "writers.write", "stream.read"),
		keys(mounts, "1k.1.create", "1k.16.create", "1k.16.unlink", "110k.8.put", "1m.8.put"))
	jobs := keys(mounts, "jobs.tar", "jobs.cp", "jobs.clone", "jobs.rm", "jobs.trees")
	for _, key := range slices.Concat(ratesOfMounts, jobs) {
		add("≤", cpuTolerance, key+":client", key+":servers")
	}

	add("≥", 1/timeTolerance, slices.Concat(ratesOfLibrary, ratesOfMounts,
		keys(mounts, "20k.1.put", "20k.8.put", "110k.1.put", "1m.1.put"),
		keys(mount, "110k.1.get", "110k.8.get", "1m.1.get", "1m.8.get", "large.1.random", "large.4.random"),
		keys(mount, "cold.1.stat", "cold.16.stat", "shared.create", "shared.get", "shared.unlink"))...)
	add("≤", timeTolerance, slices.Concat(jobs, keys(mounts, "jobs.chmod", "jobs.link"))...)

	// These take a fraction of a second, or depend on chance.
	add("≥", 1/eventTolerance, "library.half.list", "library.files.list", "mount.half.names", "mount.files.names",
		"mount.large.1.reread", "mount.shared.stat")
	add("≤", eventTolerance, "start.one.first", "start.one.again", "start.three.again.writable", "idle.cpu",
		"failover.SIGKILL:median", "failover.mount:median", "failover.mounts:median")
	add("≤", eventTolerance, keys(mount, "jobs.walk.wide", "jobs.walk.bushy", "jobs.walk.chunks", "jobs.listing")...)

	return append(all, Target{
		Key: "mount.writers:spilled", Op: "≤", Times: 1, Limit: spillSlackMiB, Baseline: true, Label: "baseline",
	})
}

// peerTargets compare each kind of mount with the set-up of JuiceFS that promises the same, and reads also with
// SeaweedFS. That one syncs nothing, so its writes are no target.
func peerTargets() (all []Target) {
	juice := func(op string, times float64, system, peer string, rows ...string) {
		for _, row := range rows {
			all = append(all, Target{
				Key: system + "." + row, Op: op, Times: times, Of: peer + "." + row, Label: "JuiceFS",
			})
		}
	}
	for system, peer := range map[string]string{"mount": "juicefs", "behind": "writeback"} {
		juice("≥", 1, system, peer, "110k.1.put", "110k.8.put", "1m.1.put", "1m.8.put")
		juice("≤", 1, system, peer, "jobs.tar", "jobs.clone", "jobs.chmod")
	}
	juice("≥", 1, "mount", "juicefs", "1k.16.create", "1k.16.unlink", "fsync.1.put", "fsync.8.put",
		"writers.write", "shared.create")
	juice("≤", 1, "mount", "juicefs", "jobs.link", "jobs.ls")
	juice("≤", 1, "stale", "juicefs", "jobs.listing")
	juice("≤", 1/0.9, "mount", "juicefs", "jobs.lslinks")
	for _, row := range []string{"110k.1.get", "110k.8.get", "stream.read"} {
		all = append(all, Target{
			Key: "mount." + row, Op: "≥", Times: 1, Of: "seaweedfs." + row, Or: []string{"juicefs." + row},
			Higher: true, Label: "the better peer",
		})
	}
	return all
}

// streamTargets compare large files like for like: without TLS with the best peer, and with TLS with JuiceFS, which has
// it too. CPU time is that of clients and servers together.
func streamTargets() (all []Target) {
	best := func(system, row, op string, times float64) {
		all = append(all, Target{
			Key: system + "." + row, Op: op, Times: times, Higher: op == "≥", Label: "the best peer",
			Of: "juicefs." + row, Or: keys([]string{"seaweedfs", "cephfs"}, row),
		})
	}
	for _, x := range []struct {
		action    string
		rate, cpu float64 // by which EggsFS without TLS is better
	}{{"write", 1.2, 1.8}, {"read", 1.5, 1.3}} {
		for _, row := range []string{"large.1." + x.action, "large.4." + x.action} {
			best("notls", row, "≥", x.rate)
			best("notls", row+":cpu", "≤", 1/x.cpu)
			best("mount", row, "≥", 1)
			all = append(all, Target{
				Key: "mount." + row + ":cpu", Op: "≤", Times: 1, Of: "juicetls." + row + ":cpu",
				Label: "JuiceFS with TLS",
			})
		}
	}
	for _, shape := range copyShapes {
		row := shape.variant() + ".read:cpu"
		for _, key := range keys([]string{"command", "package"}, row) {
			all = append(all, Target{Key: key, Op: "<", Times: 1, Of: "mount." + row, Label: "the mount"})
		}
	}
	return all
}

// networkTargets are the targets of the suite networks. Headers and parity limit the share of a link to 0.95 for reads,
// and to 0.64 for writes.
func networkTargets() []Target {
	all := []Target{{Key: "mount.50mbit.column:wire", Op: "≤", Limit: 1.5}}
	for _, link := range []string{"mount.50mbit.", "mount.10mbit."} {
		all = append(all,
			Target{Key: link + "write:share", Op: "≥", Limit: 0.55},
			Target{Key: link + "write:wire", Op: "≤", Limit: 1.65},
			Target{Key: link + "read:share", Op: "≥", Limit: 0.85},
			Target{Key: link + "read:wire", Op: "≤", Limit: 1.12})
	}
	for _, kind := range []string{"mounts", "gateways"} {
		for _, streams := range overloadStreams {
			all = append(all, Target{Key: overloadKey(kind, "write", streams, "weak"), Op: "≤", Limit: 0})
			for _, verb := range []string{"write", "read"} {
				all = append(all,
					Target{Key: overloadKey(kind, verb, streams, "peak"), Op: "≥", Limit: 0.85},
					Target{Key: overloadKey(kind, verb, streams, "failed"), Op: "≤", Limit: 0})
			}
		}
	}
	return all
}

// diskTargets are the targets of the suite disks. Small files have none without a class, since they keep the layouts of
// flash.
func diskTargets() (all []Target) {
	add := func(limits map[string]float64, systems ...string) {
		for name, limit := range limits {
			for _, system := range systems {
				all = append(all, Target{Key: system + "." + name, Op: "≤", Limit: limit})
			}
		}
	}
	add(map[string]float64{
		"write_1_stream_ms_per_mib":         18,
		"write_16_streams_ms_per_mib":       22,
		"write_16_streams_blocks_per_gib":   400,
		"write_16_streams_mount_peak_mib":   640,
		"read_1_stream_ms_per_mib":          6,
		"read_8_streams_ms_per_mib":         8,
		"read_16_streams_ms_per_mib":        10,
		"read_random_128k_ms":               17,
		"repair_large_ms_per_rebuilt_mib":   42,
		"repair_streams_ms_per_rebuilt_mib": 50,
		"scrub_large_ms_per_stored_mib":     6.5,
		"scrub_streams_ms_per_stored_mib":   8.5,
		"scrub_large_elapsed_per_busy":      0.6,
		"overload_served_per_byte_read":     1.3,
		"overload_ms_per_mib":               9.5,
	}, "hdd", "flashlog", "noclass")
	add(map[string]float64{
		"write_110k_ms_per_file":         42,
		"write_1m_ms_per_file":           145,
		"read_110k_ordered_ms_per_file":  4,
		"read_110k_shuffled_ms_per_file": 7.5,
		"read_1m_ordered_ms_per_file":    12.5,
		"read_1m_shuffled_ms_per_file":   15.5,
		"erase_110k_ms_per_file":         25,
		"erase_1m_ms_per_file":           25,
	}, "hdd", "flashlog")
	return all
}
