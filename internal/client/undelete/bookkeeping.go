package undelete

import (
	"slices"
	"strings"

	"eggsfs/internal/model/fileattr"
)

const lockSuffix = ".lock"

// isGitName reports whether a directory's name is that of a repository's own, or of a bare one.
func isGitName(name string) bool { return strings.HasSuffix(name, ".git") }

// groupOf separates a program's bookkeeping, which can do harm if it returns, from its other work: journals, held
// locks, and the state of git and of the S3 gateway. A wrong guess only moves an entry to another event.
func (n *node) groupOf(v Version, isCompanion bool) group {
	g, name := group{by: actorOf(v)}, string(v.Name)
	isHidden := g.by.Program == ""
	mayBeGit := g.by.Program == "git" || isHidden && (!wasDeleted(v) || n.isHarmful(name))
	wasHeld := strings.HasSuffix(name, lockSuffix) && isBrief(v)
	switch {
	case n.inGit && mayBeGit:
		g.isBookkeeping = true
	case slices.Contains(removers, g.by.Program):
	case isCompanion, wasHeld, n.belongsToGateway(name):
		g.isBookkeeping = true
	}
	return g
}

func (n *node) belongsToGateway(name string) bool {
	return n.inGateway || fileattr.BelongsToGateway(name)
}

// isHarmful reports whether a name may return to a directory that is in use only if the user chooses it or its event.
func (n *node) isHarmful(name string) bool {
	return n.belongsToGateway(name) || n.inGit && strings.HasSuffix(name, lockSuffix)
}
