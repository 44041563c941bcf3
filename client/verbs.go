package client

import (
	"maps"
	"slices"

	"eggsfs/eggs"
	"eggsfs/wire"
)

// This file builds the verbs that several operations share. A file under construction is identified by its id and its
// cookie; id 0 is the file that the same request constructs.

func constructVerb(v *wire.Construct) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Construct{Construct: v}}
}

func scrapVerb(file eggs.InodeID, cookie []byte) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Scrap{Scrap: &wire.Scrap{File: uint64(file), Cookie: cookie}}}
}

func linkVerb(v *wire.LinkFile) *wire.Verb { return &wire.Verb{Verb: &wire.Verb_LinkFile{LinkFile: v}} }

func unlinkVerb(dir eggs.InodeID, name string, target eggs.InodeID) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_Unlink{Unlink: &wire.Unlink{
		Dir: uint64(dir), Name: name, Target: uint64(target),
	}}}
}

func renameVerb(v *wire.Rename) *wire.Verb { return &wire.Verb{Verb: &wire.Verb_Rename{Rename: v}} }

func setAttrVerb(v *wire.SetAttr) *wire.Verb { return &wire.Verb{Verb: &wire.Verb_SetAttr{SetAttr: v}} }

func xattrVerb(v *wire.SetXattr) *wire.Verb {
	return &wire.Verb{Verb: &wire.Verb_SetXattr{SetXattr: v}}
}

func removeXattrVerb(id eggs.InodeID, name string) *wire.Verb {
	return xattrVerb(&wire.SetXattr{Id: uint64(id), Name: name, Remove: true})
}

// xattrVerbs set extended attributes of a file under construction, in the order of their names.
func xattrVerbs(file uint64, cookie []byte, xattrs map[string][]byte) (verbs []*wire.Verb) {
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		verbs = append(verbs, xattrVerb(&wire.SetXattr{Id: file, Cookie: cookie, Name: name, Value: xattrs[name]}))
	}
	return verbs
}
