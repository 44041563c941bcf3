package admincmd

import (
	"context"
	"fmt"

	"eggsfs/client"
	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/inspect"
	"eggsfs/internal/display"
	"eggsfs/internal/maintenance/space"
)

// announcePurge says what 'gc --now' will remove and leave, and reports whether it has found any work.
func announcePurge(o *cli.Options, r *space.Report) (found bool) {
	if r.LinkedOutside.Files > 0 {
		o.Say("the old versions of %s stay, for hard links outside these paths",
			display.Count(r.LinkedOutside.Files, "file"))
	}
	if r.Retained.Files > 0 {
		o.Say("named snapshots or object locks keep %s", inspect.TallyText(r.Retained, "file"))
	}
	if r.Deleted.Files+r.DeletedDirs+r.Retained.Files+r.RetainedDirs == 0 {
		if r.LinkedOutside.Files == 0 {
			o.Say("nothing that was deleted there is kept")
		}
		return false
	}
	loss := fmt.Sprintf("%s, %s", display.Count(r.Deleted.Files, "deleted or replaced file"),
		inspect.TallySize(r.Deleted))
	if r.DeletedDirs > 0 {
		loss += " and " + display.Count(r.DeletedDirs, "directory")
	}
	o.Say("%s can't be restored after this", loss)
	if r.Deleted.Bytes > 0 {
		o.Say("that size counts each file and version in full, also what it shares with others, so less space may " +
			"be freed; 'eggs df' leaves out what a version shares with the next one")
	}
	return true
}

// sayStranded names what the volumes among some targets still store for copies elsewhere. That is only advice, so it
// ignores errors.
func sayStranded(ctx context.Context, o *cli.Options, c *client.Client, targets []inspect.PurgeTarget) {
	if o.Quiet || o.JSON() {
		return
	}
	for _, t := range targets {
		if stranded, _ := inspect.StrandedAt(ctx, c, t.Path); stranded != nil && stranded.Files > 0 {
			o.Say("%s", inspect.StrandedText(t.Path, *stranded))
		}
	}
}
