package main

// feature is a row of the part features. Its scripts are for bash, and run in an empty local directory, with:
//
//	$source   the tree, on the local disk
//	$tree     the tree in the cluster. All rows share it and none may change it, except with own
//	$few      the paths of its first files
//	$dir      an empty directory in the cluster
//	$files    the number of files in the tree
//	$load     this program, for the Go package and S3: see loads
//	same DIR  fails unless a directory in the cluster equals $source
//
// A row whose name begins with mount_ gets a new mount at $mnt, and one with s3_ a new gateway and an empty bucket.
// With mirror it gets the flags $replica of a second cluster, whose volume $dir follows $tree.
type feature struct {
	name  string
	per   itemKind
	own   bool   // $tree is a copy for this row alone
	again bool   // run is measured the second time, with the same mount or gateway
	setup string // it has no delay, and is not measured
	run   string // one command, on the client's host
	check string // the file out has what run has printed
}

// itemKind is what the figures of a row are divided by.
type itemKind int

const (
	perEntry   itemKind = iota // the files and directories of the tree
	perFile                    // its files
	perFewFile                 // the files of $few
)

const (
	removeTree    = "eggs rm -r $tree"
	snapshotTree  = "eggs snapshot make $dir old; " + removeTree
	copyToStore   = "eggs store copy $tree $PWD/store --job ${dir#/} --state-dir state"
	runMirror     = "eggs $replica mirror run $dir --source-key-file $EGGS_KEY_FILE --once"
	putObjects    = "$load s3_put 16"
	listsAllFiles = "test $(grep -c 'f[0-9][0-9]*$' out) = $files"
)

// features has a row for each feature that works on many files. No row depends on another, but the first ones work on
// the whole cluster, which has only the shared tree then.
var features = []feature{
	{name: "fsck", run: "eggs fsck"},
	{name: "backup", run: "eggs backup metadata"},
	{name: "restore", setup: "eggs backup metadata", run: "eggs restore metadata --drill --data drill"},

	{name: "put", run: "eggs put -r $source $dir/tree", check: "same $dir/tree"},
	{name: "put_again", again: true, run: "eggs put -r $source/. $dir", check: "same $dir"},
	{name: "get", run: "eggs get -r $tree got", check: "diff -r $source got"},
	{name: "get_again", again: true, setup: "mkdir got", run: "eggs get -r $tree/. got", check: "diff -r $source got"},
	{name: "cp", own: true, run: "eggs cp -r $tree $dir/copy", check: "same $dir/copy"},
	{name: "ls", run: "eggs ls -lR $tree", check: listsAllFiles},
	{name: "find", run: "eggs find $tree -size +1k", check: listsAllFiles},
	{name: "du", run: "eggs du $tree"},
	{name: "du_owner", run: "eggs du --by owner $tree"},
	{name: "cat", per: perFewFile, run: "eggs cat $few", check: "cat ${few//$tree/$source} | cmp - out"},
	{name: "chmod", own: true, run: "eggs chmod -R g+w $tree"},
	{name: "chown", own: true, run: "eggs chown -R 7:7 $tree"},
	{name: "scrub", run: "eggs scrub $tree"},
	{name: "rm", own: true, run: removeTree},
	{name: "rm_names", per: perFewFile, own: true, run: "eggs rm $few"},
	{name: "undelete_dry", own: true, setup: removeTree, run: "eggs undelete -r --dry-run $tree"},
	{name: "undelete", own: true, setup: removeTree, run: "eggs undelete -r $tree", check: "same $tree"},
	{name: "snapshot_make", own: true, run: "eggs snapshot make $dir old"},
	{name: "snapshot_diff", own: true, setup: snapshotTree, run: "eggs snapshot diff $dir old"},
	{
		name: "snapshot_restore", own: true, setup: snapshotTree,
		run: "eggs snapshot restore $dir old", check: "same $tree",
	},
	{name: "rewrite", own: true, setup: "eggs policy set $tree span=128KiB:1+3,32MiB:4+3", run: "eggs rewrite $tree"},
	{name: "gc", own: true, setup: removeTree, run: "eggs gc --now -y $tree"},

	{name: "store_copy", own: true, run: copyToStore},
	{name: "store_again", own: true, again: true, run: copyToStore},
	{name: "store_verify", own: true, setup: copyToStore, run: "eggs store verify $PWD/store"},
	{
		name: "store_restore", own: true, setup: copyToStore,
		run: "eggs store restore $PWD/store $dir/restored", check: "same $dir/restored",
	},
	{name: "mirror", own: true, run: runMirror},
	{name: "mirror_again", own: true, again: true, run: runMirror},
	{
		name: "mirror_verify", own: true, setup: runMirror,
		run: "eggs $replica mirror verify $dir --source-key-file $EGGS_KEY_FILE",
	},

	{name: "go_walk", run: "$load go_walk 1"},
	{name: "go_read", per: perFewFile, run: "$load go_read 1"},
	{name: "go_read16", per: perFile, run: "$load go_read 16"},
	{name: "go_readat", per: perFewFile, run: "$load go_readat 1"},
	{name: "go_write", per: perFewFile, run: "$load go_write 1"},
	{name: "go_remove", own: true, run: "$load go_remove 1"},

	{name: "s3_put", per: perFile, run: putObjects},
	{name: "s3_list", per: perFile, setup: putObjects, run: "$load s3_list 1"},
	{name: "s3_head", per: perFile, setup: putObjects, run: "$load s3_head 16"},
	{name: "s3_get", per: perFile, setup: putObjects, run: "$load s3_get 16"},
	{name: "s3_get_again", per: perFile, again: true, setup: putObjects, run: "$load s3_get 16"},
	{name: "s3_range", per: perFile, setup: putObjects, run: "$load s3_range 16"},
	{name: "s3_copy", per: perFile, setup: putObjects, run: "$load s3_copy 16"},
	{name: "s3_multipart", per: perFewFile, run: "$load s3_multipart 16", check: "$load s3_get 16"},
	{name: "s3_delete", per: perFile, setup: putObjects, run: "$load s3_delete 1"},

	{name: "mount_ls", run: "ls -lR $mnt$tree", check: listsAllFiles},
	{name: "mount_rsync", own: true, run: "rsync -rt $source/ $mnt$tree/"},
	{name: "mount_rm", own: true, run: "rm -r $mnt$tree"},
}
