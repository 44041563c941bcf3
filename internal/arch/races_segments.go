package arch

// segmentRaces are those of small blocks in segments.
var segmentRaces = []Race{
	{
		"erase overtaking an enqueued put", "internal/segment", "TestEraseWaitsForPut",
		"Store.Erase waits for the puts of its block",
		cut("internal/segment/erase.go", "return p.header.block == id })", "return p.header.block == id && !OFF })"),
	},
	{
		"record punched while it is read", "internal/segment", "TestReadRacesPunch",
		"Store.read looks the block up again if a record was doomed meanwhile",
		cut("internal/segment/read.go", "s.dooms.Load() == dooms {", "s.dooms.Load() == dooms || OFF {"),
	},
	{
		"crash between a repeated put and the punch of the old record", "internal/segment", "TestTwoRecordsOfABlock",
		"Store.adopt verifies the winner",
		cut("internal/segment/load.go", "s.intact(winner); !intact {", "s.intact(winner); !intact && !OFF {"),
	},
	{
		"block erased while its segment can't be read", "internal/segment", "TestUnreadableSegment",
		"Store.adopt punches a record whose block has a tombstone",
		cut("internal/segment/load.go", "if again && old ==", "if again && !OFF && old =="),
	},
	{
		"segment removed by a wrong count of its records", "internal/segment", "TestWrongCount",
		"Store.removeEmpty scans it",
		cut("internal/segment/erase.go", "kept = kept || r.intact })", "kept = kept || r.intact && !OFF })"),
	},
	{
		"segment that looks empty while it is loaded", "internal/segment", "TestEmptyWhileLoading",
		"Store.removeEmpty checks the count again",
		cut("internal/segment/erase.go", "if !s.isEmpty(g) {", "if !s.isEmpty(g) && !OFF {"),
	},
	{
		"journal rewritten before its holes are durable", "internal/segment", "TestCheckpointSyncsHoles",
		"Store.checkpoint punches and syncs before it writes the index",
		cut("internal/segment/index.go", "err := s.syncGarbage()",
			"var err error\n\tif !OFF {\n\t\terr = s.syncGarbage()\n\t}"),
	},
}
