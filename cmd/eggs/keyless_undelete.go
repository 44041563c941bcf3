package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/keyless"
	"eggsfs/eggs"
	"eggsfs/internal/display"
	"eggsfs/internal/model/fileattr"
)

func (o *options) undeleteOnMount(ctx context.Context, paths []string, r client.Restore) error {
	if r.As != "" && (eggs.CheckName(r.As) != nil || r.As == fileattr.SnapshotDir) {
		return usageError{fmt.Errorf("--as %s: must be a file name without a directory", quoted(r.As))}
	}
	out := undeleteReport{o: o, dryRun: r.DryRun}
	var last keyless.Restored
	madeDirs := false
	u := keyless.Undelete{At: r.At, As: r.As, Recursive: r.Recursive, Replace: r.Replace, DryRun: r.DryRun}
	u.Each = func(x keyless.Restored) {
		last = x
		madeDirs = madeDirs || x.Type.IsDir() && x.Err == nil
		line := undeleted{pathField: fieldOf(x.Path), Kind: kindOf(x.Type), Size: x.Size, Unfinished: x.Unfinished}
		out.add(line, adviseOnMount(x, r))
		if x.Lacks != "" && x.Err == nil {
			o.say("%s: not preserved: %s", quoted(x.Path), x.Lacks)
		}
	}
	for _, p := range paths {
		last = keyless.Restored{}
		removal, err := u.Run(ctx, p)
		for _, skipped := range slices.Sorted(maps.Values(removal.Companions)) {
			o.say("%s: not restored: an old journal or lock can harm its file, which exists", quoted(skipped))
		}
		switch {
		case errors.Is(err, eggs.Quota):
			advice := "see 'eggs status'; at the limit stored, your administrator can still restore it"
			out.failed = append(out.failed, fmt.Errorf("%w: %s", err, advice))
		case err != nil:
			out.failed = append(out.failed, err)
		case removal.Began != 0:
			o.describeRemoval(p, removal)
		case last.Path == "" && !r.Recursive:
			o.say("%s is there already; -r restores the deleted entries of a directory", quoted(p))
		case last.Type.IsDir() && last.Err == nil && !r.Recursive:
			o.say("%s was restored empty: -r restores its contents", quoted(last.Path))
		}
	}
	if madeDirs {
		o.say("note: restored directories inherit all policies; their own tags and quotas are not restored")
	}
	return out.finish()
}

func (o *options) describeRemoval(p string, r keyless.Removal) {
	o.say("%s: the last removal began at %s", quoted(p), formatChangeTime(new(r.Began.Std().UTC())))
	if r.Others > 0 {
		o.say("%s deleted before that, or by other programs: name those, or give --at a time from 'eggs snapshots'",
			display.Count(r.Others, "entry"))
	}
}

func kindOf(t fs.FileMode) string {
	switch t {
	case fs.ModeDir:
		return eggs.KindDirectory.String()
	case fs.ModeSymlink:
		return eggs.KindSymlink.String()
	}
	return eggs.KindFile.String()
}

// adviseOnMount adds to the error of an entry what to do if its name is taken.
func adviseOnMount(x keyless.Restored, r client.Restore) error {
	advice := "give --as NAME or --replace"
	switch {
	case !errors.Is(x.Err, eggs.Exist) && !errors.Is(x.Err, eggs.IsDir):
		return x.Err
	case r.As != "":
		advice = "give another NAME to --as"
	case x.Type.IsDir(), errors.Is(x.Err, eggs.IsDir):
		advice = "give --as NAME"
	}
	return fmt.Errorf("%w: %s", x.Err, advice)
}
