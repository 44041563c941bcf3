package arch

// lockRaces are those of flock(2) and fcntl(2) between mounts.
var lockRaces = []Race{
	{
		"publish fails at unlock", "internal/mount/vfs", "TestLockOutlastsFailedPublish",
		"settle keeps the share of a file until what its locks protect is published",
		cut("internal/mount/vfs/lock_share.go", "if err != nil {\n\t\t\tif !s.overdue {",
			"if err != nil && !OFF {\n\t\t\tif !s.overdue {"),
	},
	{
		"stalled mount publishes a journal after it has closed the database", "internal/mount/vfs", "TestEvictedHolder",
		"settleEvicted abandons the changes that the locks protected before it lifts the fence",
		off("internal/mount/vfs/lock_eviction.go", "f.abandonChanges(s.eviction)"),
	},
	{
		"file changed by another mount between open and lock", "internal/mount/vfs", "TestDataFollowsLock",
		"acquire makes the files of the directory catch up",
		cut("internal/mount/vfs/lock_data.go", "for _, f := range files {\n\t\tswitch name",
			"for _, f := range files {\n\t\tif OFF {\n\t\t\tbreak\n\t\t}\n\t\tswitch name"),
	},
}
