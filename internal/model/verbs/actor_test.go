package verbs

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/wire"
)

// TestActorsAreComplete: a verb that touches a name has an actor, unless it is known to leave no version of that name.
func TestActorsAreComplete(t *testing.T) {
	leavesNone := strings.Fields("reserve symlink add_delete_marker anchor_file add_link lock_edge retarget " +
		"delete_version set_object_lock resize_link")
	v := &wire.Verb{}
	cases := v.ProtoReflect().Descriptor().Oneofs().ByName("verb").Fields()
	for i := range cases.Len() {
		m := v.ProtoReflect().Mutable(cases.Get(i)).Message()
		for j := range m.Descriptor().Fields().Len() {
			if f := m.Descriptor().Fields().Get(j); f.Kind() == protoreflect.StringKind && !f.IsList() {
				m.Set(f, protoreflect.ValueOfString("x"))
			}
		}
		touchesName := slices.ContainsFunc(Touched([]*wire.Verb{v}), func(t Touch) bool { return t.Name == "x" })
		if touchesName && !HasActor(v) && !slices.Contains(leavesNone, string(cases.Get(i).Name())) {
			t.Errorf("%s has no actor", cases.Get(i).Name())
		}
	}
}
