package arch

// blockLeaseRaces are those of leased blocks with the collector, with drains, and with their own certificates.
var blockLeaseRaces = []Race{
	{
		"an open certificate is used again after the link", "blockd", "TestOpenCertificate",
		"Server.beginOpen refuses a block that exists with other bytes",
		cut("blockd/open_certificate.go", "err := d.checkAbsentOrSame(cert)",
			"err := d.checkAbsentOrSame(cert)\n\tif OFF {\n\t\terr = nil\n\t}"),
	},
	{
		"two puts with one open certificate", "blockd", "TestOpenPutsRace",
		"openPuts.begin admits only the bytes of the put in progress",
		cut("blockd/open_certificate.go", "if p.count > 0 && p.cert != cert {",
			"if p.count > 0 && p.cert != cert && !OFF {"),
	},
	{
		"fsck erases leaked blocks between a leased put and its link", "raftshard", "TestLeasedBlocksAreKept",
		"Survey lists the blocks of free slots",
		off("raftshard/survey.go", "s.leasedBlocks()"),
	},
	{
		"an erase raises the mark above a block lease", "raftshard", "TestLeasedBlocksAreKept",
		"mark counts block leases",
		cut("raftshard/apply_records.go", "h = min(h, u64(k[1:]))",
			"if !OFF || table != tableBlockLease {\n\t\t\t\th = min(h, u64(k[1:]))\n\t\t\t}"),
	},
	{
		"a disk is drained between a lease and its link", "raftshard", "TestLeasedSlot",
		"confirmSlot refuses a disk that no longer accepts blocks",
		cut("raftshard/prepare_block_lease.go", "!p.writable(d) {", "!p.writable(d) && !OFF {"),
	},
	{
		"a lease ends after the link of one of its slots", "raftshard", "TestEndBlockLease",
		"addLeasedSpan removes the slot from the lease, in the same apply",
		off("raftshard/apply_block_lease.go", "a.tx.Set(key1(tableBlockLease, v.Lease), l.encode())"),
	},
	{
		"a slot is linked after the backup that is restored", "internal/maintenance/fsck", "TestRestoreWithBlockLease",
		"a restore drops block leases",
		cut("raftshard/revive.go", "k[0] == tableBlockLease ||", "k[0] == tableBlockLease && !OFF ||"),
	},
}
