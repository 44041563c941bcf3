package arch

// readRaces are those of cached spans with repair and garbage collection.
var readRaces = []Race{
	{
		"blocks move right after their span was cached", "client", "TestCachedSpanOfMovedBlocks",
		"SpanRead.get trusts no cached span",
		cut("internal/client/blockio/span_read.go", "case sr.span.Cached, kind", "case sr.span.Cached && !OFF, kind"),
	},
	{
		"a file is destroyed after its span was cached", "client", "TestCachedSpanOfReplacedFile",
		"Reader.readSpan returns the shard's refusal",
		cut("internal/client/fileread/reader.go", "s.Cached && ferr != nil &&", "s.Cached && !OFF && ferr != nil &&"),
	},
}
