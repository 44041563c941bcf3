package arch

// segmentRaces are those of small blocks in segments.
var segmentRaces = []Race{
	{
		"erase overtaking an enqueued put", "internal/blockstore/segment", "TestEraseWaitsForPut",
		"Store.Erase waits for the puts of its block",
		cut("internal/blockstore/segment/erase.go", "return p.header.block == id })",
			"return p.header.block == id && !OFF })"),
	},
	{
		"record punched while it is read", "internal/blockstore/segment", "TestReadRacesPunch",
		"Store.read looks the block up again if a record was doomed meanwhile",
		cut("internal/blockstore/segment/read.go", "s.dooms.Load() == dooms {", "s.dooms.Load() == dooms || OFF {"),
	},
	{
		"crash between a repeated put and the punch of the old record", "internal/blockstore/segment",
		"TestTwoRecordsOfABlock",
		"Store.adopt verifies the winner",
		cut("internal/blockstore/segment/load.go", "s.intact(winner); !intact {",
			"s.intact(winner); !intact && !OFF {"),
	},
	{
		"block erased while its segment can't be read", "internal/blockstore/segment", "TestUnreadableSegment",
		"Store.adopt punches a record whose block has a tombstone",
		cut("internal/blockstore/segment/load.go", "if again && old ==", "if again && !OFF && old =="),
	},
	{
		"segment removed by a wrong count of its records", "internal/blockstore/segment", "TestWrongCount",
		"Store.removeEmpty scans it",
		cut("internal/blockstore/segment/erase.go", "kept = kept || r.intact })", "kept = kept || r.intact && !OFF })"),
	},
	{
		"segment that looks empty while it is loaded", "internal/blockstore/segment", "TestEmptyWhileLoading",
		"Store.removeEmpty checks the count again",
		cut("internal/blockstore/segment/erase.go", "if !s.isEmpty(g) {", "if !s.isEmpty(g) && !OFF {"),
	},
	{
		"journal rewritten before its holes are durable", "internal/blockstore/segment", "TestCheckpointSyncsHoles",
		"Store.checkpoint punches and syncs before it writes the index",
		cut("internal/blockstore/segment/index.go", "err := s.syncGarbage()",
			"var err error\n\tif !OFF {\n\t\terr = s.syncGarbage()\n\t}"),
	},
}
