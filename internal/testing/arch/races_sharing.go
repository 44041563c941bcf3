package arch

// sharingRaces are those of shared spans with garbage collection and joins.
var sharingRaces = []Race{
	{
		"a source is deleted after it was copied", "internal/maintenance/gc", "TestCopyOutlivesSource",
		"makeOrphan and retire keep a file that has references",
		append(cut("raftshard/apply_sweep.go", "f.References > 0 {", "f.References > 0 && !OFF {"),
			cut("raftshard/apply_share.go", "t.File); t.File.References == 0 {",
				"t.File); t.File.References == 0 || OFF {")...),
	},
	{
		"a source is collected before its copy is committed", "raftshard", "TestShareSpansRefuses",
		"apply.source refuses a deleted file",
		cut("raftshard/apply_share.go", "f != nil && !f.Nameless {\n\t\treturn f, f.Size",
			"f != nil && (!f.Nameless || OFF) {\n\t\treturn f, f.Size"),
	},
	{
		"a source is joined after it was copied", "internal/maintenance/gc", "TestJoinOfSharedFiles",
		"joinFile leaves shared spans where they are",
		cut("raftshard/apply_join.go", "case f.isShared():", "case f.isShared() && !OFF:"),
	},
	{
		"a source is collected between copy_file_range and close", "fuse", "TestCopyOutlivesSourceBeforeClose",
		"File.Share sends the extents at once",
		cut("internal/mount/spool/share.go", "\treturn f.end - off, w.Flush()",
			"\tif OFF {\n\t\treturn f.end - off, nil\n\t}\n\treturn f.end - off, w.Flush()"),
	},
	{
		"a mount ends before the holder of a version's spans is scrapped", "internal/maintenance/gc",
		"TestAbortOfHolder",
		"abandon waits for the scrap of a holder",
		cut("client/writer_close.go", "case isHolder:", "case isHolder && !OFF:"),
	},
	{
		"a version is collected while a mount changes it", "fuse", "TestChangeOutlivesItsBase",
		"poll retains the base",
		off("internal/mount/vfs/poll.go", "f.retainBase(f.fs.ctx)"),
	},
	{
		"a name is refused after the file has become a linked one", "internal/maintenance/gc", "TestRefusedCopy",
		"endLink puts the file back under construction",
		cut("raftshard/apply_share.go", "v.Refused {", "v.Refused && !OFF {"),
	},
}
