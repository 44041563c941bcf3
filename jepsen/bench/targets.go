package main

const (
	mibToMB = 1.048576
	gbInMiB = 1e9 / (1 << 20)
)

// targets are what EggsFS is to reach, by the keys of the rows. The speed of the disk is measured in the same run:
// sequential writes with fsync, and cold reads, in a plain directory.
var targets = []Target{
	{Key: "start.three.again.writable", Op: "<", Limit: 0.8},
	{Key: "start.one.first", Op: "<", Limit: 0.3},
	{Key: "start.one.again", Op: "<", Limit: 0.3},
	{Key: "idle.cpu", Op: "≤", Limit: 10},
	{Key: "idle.memory", Op: "≤", Limit: 300},

	{Key: "library.shard.create:p50", Op: "<", Limit: 2},
	{Key: "library.shard.create:p99", Op: "<", Limit: 10},
	{Key: "library.1k.256.create", Op: "≥", Limit: 6000},
	{Key: "library.1k.256.create:cpu", Op: "≤", Limit: 0.35},
	{Key: "library.1k.16.mkdir", Op: "≥", Limit: 2000},
	{Key: "library.half.list", Op: "≥", Limit: 100_000},
	{Key: "library.files.list", Op: "≥", Limit: 200_000},
	{Key: "mount.half.names", Op: "≥", Limit: 100_000},
	{Key: "mount.files.names", Op: "≥", Limit: 200_000},

	{Key: "mount.1k.1.create:cpu", Op: "≤", Limit: 0.8},
	{Key: "mount.1k.16.create:cpu", Op: "≤", Limit: 0.8},
	{
		Key: "mount.1k.1.create:p50", Op: "≤", Limit: 0.3, Times: 1, Of: "library.shard.create:p50",
		Label: "one commit",
	},
	{Key: "mount.1k.1.mkdir", Op: "≥", Limit: 450},
	peers("mount.1k.16.create", 2, "1k.16.create"),
	peers("mount.1k.16.unlink", 1, "1k.16.unlink"),
	asked("mount.cold.1.stat", "≥", 0.8, "cold.1.stat"),
	asked("mount.cold.16.stat", "≥", 0.8, "cold.16.stat"),

	{Key: "mount.jobs.tar", Op: "≤", Times: 5, Of: "loopback.jobs.tar", Label: "loopback"},
	{Key: "mount.jobs.cp", Op: "≤", Times: 5, Of: "loopback.jobs.cp", Label: "loopback"},
	{Key: "mount.jobs.clone", Op: "≤", Times: 5, Of: "loopback.jobs.clone", Label: "loopback"},
	{Key: "mount.jobs.rm", Op: "≤", Times: 6, Of: "loopback.jobs.rm", Label: "loopback"},
	{Key: "behind.jobs.tar", Op: "≤", Times: 2.5, Of: "loopback.jobs.tar", Label: "loopback"},
	{Key: "behind.jobs.cp", Op: "≤", Times: 2.5, Of: "loopback.jobs.cp", Label: "loopback"},
	{Key: "behind.jobs.clone", Op: "≤", Times: 2.5, Of: "loopback.jobs.clone", Label: "loopback"},
	{Key: "behind.jobs.rm", Op: "≤", Times: 3, Of: "loopback.jobs.rm", Label: "loopback"},
	peers("behind.1k.16.create", 3, "1k.16.create"),
	peers("behind.1k.16.unlink", 3, "1k.16.unlink"),
	{Key: "behind.1k.1.create:p50", Op: "≤", Times: 2, Of: "loopback.1k.1.create:p50", Label: "loopback"},
	asFastAsJuiceFS("behind", "tar", 4),
	asFastAsJuiceFS("behind", "clone", 2.5),
	asFastAsJuiceFS("behind", "chmod", 3),
	asFastAsJuiceFS("mount", "link", 0.35),
	asFastAsJuiceFS("mount", "lslinks", 0.6),
	asked("mount.jobs.find.again", "≤", 1.5, "jobs.find.again"),
	asked("mount.jobs.du.again", "≤", 1.5, "jobs.du.again"),
	asked("mount.jobs.status.again", "≤", 1.5, "jobs.status.again"),

	{Key: "mount.20k.1.put", Op: "≥", Limit: 415},
	{Key: "mount.20k.8.put", Op: "≥", Limit: 850},
	{Key: "mount.110k.1.put", Op: "≥", Limit: 235},
	{Key: "mount.110k.8.put", Op: "≥", Limit: 800},
	{Key: "mount.1m.1.put", Op: "≥", Limit: 120},
	{Key: "mount.1m.8.put", Op: "≥", Limit: 215},
	{Key: "behind.20k.1.put", Op: "≥", Limit: 625},
	{Key: "behind.20k.8.put", Op: "≥", Limit: 1175},
	{Key: "behind.110k.1.put", Op: "≥", Limit: 570},
	{Key: "behind.110k.8.put", Op: "≥", Limit: 1025},
	{Key: "behind.1m.1.put", Op: "≥", Limit: 170},
	{Key: "behind.1m.8.put", Op: "≥", Limit: 250},
	{Key: "mount.110k.1.get", Op: "≥", Limit: 1020},
	{Key: "mount.110k.8.get", Op: "≥", Limit: 1930},
	{Key: "mount.1m.1.get", Op: "≥", Limit: 245},
	{Key: "mount.1m.8.get", Op: "≥", Limit: 400},
	peers("mount.110k.1.get", 1, "110k.1.get"),
	peers("mount.110k.8.get", 1, "110k.8.get"),
	peers("mount.stream.read", 1, "stream.read"),
	{Key: "mount.jobs.trees", Op: "≤", Limit: 12},
	{Key: "behind.jobs.trees", Op: "≤", Limit: 7},
	{Key: "mount.dataset:memory", Op: "<", Limit: 512},
	{Key: "behind.dataset:memory", Op: "<", Limit: 512},

	{Key: "library.large.1.write", Op: "≥", Times: 0.57, Of: "plain.large.1.write", Label: "disk (85 % / 1.5)"},
	{Key: "library.large.4.write", Op: "≥", Times: 0.57, Of: "plain.large.4.write", Label: "disk (85 % / 1.5)"},
	{Key: "mount.large.1.write", Op: "≥", Times: 0.57, Of: "plain.large.1.write", Label: "disk (85 % / 1.5)"},
	{Key: "mount.large.4.write", Op: "≥", Times: 0.57, Of: "plain.large.4.write", Label: "disk (85 % / 1.5)"},
	{Key: "mount.large.1.write:cpu", Op: "≤", Limit: 4},
	{Key: "library.large.1.read", Op: "≥", Times: 0.85, Of: "plain.large.1.read", Label: "disk"},
	{
		Key: "mount.large.1.read", Op: "≥", Times: 0.85, Of: "plain.large.1.read", Or: "loopback.large.1.read",
		Label: "disk or loopback, the lower",
	},
	{Key: "mount.large.1.reread", Op: "≥", Times: 0.9, Of: "loopback.large.1.reread", Label: "loopback"},
	{Key: "mount.large.1.random", Op: "≥", Times: 0.5, Of: "plain.large.1.random", Label: "plain folder"},
	{Key: "mount.large.4.random", Op: "≥", Times: 0.5, Of: "plain.large.4.random", Label: "plain folder"},
	{Key: "cached.again.read", Op: "≥", Times: 0.8, Of: "plain.again.read", Label: "plain folder"},
	{Key: "library.large:memory", Op: "<", Limit: 512},
	{Key: "mount.large:memory", Op: "<", Limit: 512},

	{Key: "metrics.scraped.create", Op: "≥", Times: 0.95, Of: "metrics.none.create", Label: "without"},
	{Key: "metrics.scraped.stat", Op: "≥", Times: 0.95, Of: "metrics.none.stat", Label: "without"},

	{Key: "slow.one.random:p99", Op: "≤", Times: 3, Of: "slow.none.random:p99", Label: "healthy disks"},

	{Key: "failover.SIGKILL", Op: "<", Limit: 0.5},
	{Key: "failover.SIGSTOP", Op: "<", Limit: 3},
	{Key: "failover.cut", Op: "<", Limit: 3},
	{Key: "failover.mount", Op: "≤", Limit: 0.6},
	{Key: "failover.mounts", Op: "≤", Limit: 0.6},

	{Key: "large.tenth", Op: "≥", Times: 0.8, Of: "large.tenth.before", Label: "a new cluster"},
	{Key: "large.after", Op: "≥", Times: 0.8, Of: "large.before", Label: "a new cluster"},
	{Key: "large.fill", Op: "≥", Times: 0.8, Of: "large.tenth.fill", Label: "the first tenth"},
	{Key: "large.tenth.stat", Op: "≥", Times: 0.8, Of: "large.tenth.before.stat", Label: "a new cluster"},
	{Key: "large.after.stat", Op: "≥", Times: 0.8, Of: "large.before.stat", Label: "a new cluster"},
	{Key: "large.memory", Op: "<", Limit: 300},
}

// peers compares a rate with the better one of the other distributed file systems.
func peers(key string, times float64, what string) Target {
	return Target{
		Key: key, Op: "≥", Times: times, Of: "seaweedfs." + what, Or: "juicefs." + what, Higher: true,
		Label: "the better peer",
	}
}

// asFastAsJuiceFS wants a job to run at some times the speed of JuiceFS.
func asFastAsJuiceFS(system, job string, speed float64) Target {
	return Target{Key: system + ".jobs." + job, Op: "≤", Times: 1 / speed, Of: "juicefs.jobs." + job, Label: "JuiceFS"}
}

// asked compares with a loopback that the kernel asks about each name.
func asked(key, op string, times float64, what string) Target {
	return Target{Key: key, Op: op, Times: times, Of: "loopback0." + what, Label: "loopback with time-outs 0"}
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
