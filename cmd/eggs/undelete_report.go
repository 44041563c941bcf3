package main

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"eggsfs/eggs"
	"eggsfs/internal/client/history"
	"eggsfs/internal/client/undelete"
	"eggsfs/internal/display"
)

// undeleteReport prints the outcomes of undelete.
type undeleteReport struct {
	o       *options
	tree    versionTree
	asked   undelete.Options
	command string // see commandPrefix
	lost    *lostVersions

	all      []undeleted // for JSON
	failed   []error
	restored int
	isPartly bool // something below a path has failed
	madeDirs bool

	// Of the path in progress.
	last           undelete.Outcome
	taken          int // files whose names are in use
	hasNamedErased bool
}

// add prints the outcome for one entry.
func (r *undeleteReport) add(x undelete.Outcome) {
	p, v := x.Source, x.Version
	if r.tree.isLocal {
		p = x.Path
	}
	if x.LeftOut {
		r.o.say("%s: not restored: %v", quoted(p), undelete.ErrCompanion)
		return
	}
	r.last, r.hasNamedErased = x, r.hasNamedErased || errors.Is(x.Err, history.ErrErased)
	u := undeleted{
		pathField: fieldOf(p), Kind: v.Target.Kind().String(), Size: x.Size, Unfinished: v.State == history.Unfinished,
	}
	if x.Err != nil {
		err := r.explain(p, v.Target, x.Below, x.Err)
		u.Error, u.Size = userMessage(err), v.Size
		r.failed = append(r.failed, err)
		r.isPartly = r.isPartly || x.Below
		if errors.Is(err, eggs.Exist) && !v.Target.IsDir() {
			r.taken++
		}
	} else {
		r.restored++
		r.madeDirs = r.madeDirs || v.Target.IsDir()
		if r.lost.skipped == x.Source {
			u.AsOf = new(v.From.Std().UTC())
			r.o.say("%s: newer content is lost; this version is of %s", quoted(p), formatChangeTime(u.AsOf))
		}
	}
	if r.o.json() {
		r.all = append(r.all, u)
	} else if x.Err == nil {
		fmt.Fprintln(stdout, printed(p))
	}
	if u.Unfinished {
		r.o.say("%s: this version is unfinished, it was never published", quoted(p))
	}
	if x.Lacks != "" && x.Err == nil {
		r.o.say("%s: not preserved: %s", quoted(p), x.Lacks)
	}
}

// explain adds to the error of a version its path, and what to do about it.
func (r *undeleteReport) explain(p string, wanted eggs.InodeID, below bool, err error) error {
	advice := "give --as NAME or --replace"
	journal, hasJournal := errors.AsType[undelete.JournalError](err)
	switch {
	case hasJournal:
		advice = "give --as NAME, or stop its program and move the journal away"
		return plainError{fmt.Sprintf("restore %s: %v: %s", quoted(p), journal, advice), err}
	case errors.Is(err, eggs.Quota) && r.tree.c == nil:
		advice = "see 'eggs status'; at the limit stored, your administrator can still restore it"
	case errors.Is(err, eggs.IsDir):
		advice = "give --as NAME"
	case !errors.Is(err, eggs.Exist):
		return r.tree.errorAt("restore", p, err)
	case r.asked.As != "" && !below:
		advice = "give another NAME to --as"
		if !r.tree.isLocal {
			p = path.Join(path.Dir(p), r.asked.As)
		}
	case wanted.IsDir():
		advice = "--replace is for files; give --as NAME"
	case r.asked.Replace:
		advice = "name it, or give --removal, to replace it"
	}
	if err = r.tree.errorAt("restore", p, err); r.tree.isLocal {
		return fmt.Errorf("%w: %s", err, advice)
	}
	return withAdvice(err, advice)
}

// endPath prints the result for a path of the command line.
func (r *undeleteReport) endPath(ctx context.Context, p string, report undelete.Report, err error) {
	switch last := r.last; {
	case err != nil && errors.Is(last.Err, err): // add has it
	case errors.Is(err, context.Canceled):
		r.failed = append(r.failed, plainError{"restore " + quoted(p) + ": interrupted: run it again to go on", err})
	case err != nil:
		r.failed = append(r.failed, r.explain(p, 0, false, err))
	case r.asked.Recursive && r.asked.At == 0 && last.Path == "" && report.Undone.Began == 0:
		r.o.say("%s: no deletion to undo; name a file, or give --removal TIME or --at TIME", quoted(p))
	case r.asked.As != "" && last.Path == "":
		r.o.say("%s has that version already", quoted(r.asked.As))
	case r.asked.As != "" && !r.tree.isLocal && (r.asked.Recursive || !last.Version.Target.IsDir()):
		r.o.say("%s: the old version has the name %s", quoted(p), quoted(r.asked.As))
	case r.asked.Recursive:
	case last.Path == "":
		more := ""
		if _, err := r.tree.Existing(ctx, p); err == nil {
			more = "; -r restores its deleted entries"
		}
		r.o.say("%s is there already%s", quoted(p), more)
	case last.Version.Target.IsDir():
		r.o.say("%s was restored empty: -r restores its contents", quoted(p))
	}
	if err != nil && r.last.Below && r.tree.IsFatal(err) && ctx.Err() == nil {
		r.o.warn("%s: stopped after this error, so more entries may be missing: run it again to go on", quoted(p))
	}
	r.offerEvents(p, report)
	r.offerVersions(p, report.Versions)
}

// finish prints the summary, and returns the failures.
func (r *undeleteReport) finish() error {
	if r.o.json() {
		if err := printJSONList(slices.Values(r.all)); err != nil {
			return err
		}
	}
	if r.madeDirs && r.tree.c == nil {
		r.o.say("note: restored directories inherit all policies; their own tags and quotas are not restored")
	}
	done, notDone := "restored", "failed"
	if r.asked.DryRun {
		done, notDone = "would be restored", "would fail"
	}
	summary := display.Count(r.restored, "entry") + " " + done
	if len(r.failed) > 0 {
		summary += fmt.Sprintf(", %d %s", len(r.failed), notDone)
	}
	r.o.say("%s", summary)
	if r.isPartly {
		return partlyError{errors.Join(r.failed...)}
	}
	return allOf(r.restored+len(r.failed), r.failed)
}
