package health

import (
	"os"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"eggsfs/internal/testing/require"
	"eggsfs/wire"
)

// fieldClasses says for each MESSAGE.FIELD whether it is private.
type fieldClasses map[string]bool

func readFieldClasses(t *testing.T) fieldClasses {
	text, err := os.ReadFile("testdata/status-fields.txt")
	require.NoError(t, err)
	classes := fieldClasses{}
	for line := range strings.Lines(string(text)) {
		message, fields, _ := strings.Cut(line, " ")
		for f := range strings.FieldsSeq(fields) {
			name, private := strings.CutPrefix(f, "-")
			classes[message+"."+name] = private
		}
	}
	return classes
}

// fill sets all texts and ids of a message. Each text has the name of its field, after PUBLIC or PRIVATE.
func (c fieldClasses) fill(t *testing.T, m protoreflect.Message, allPrivate bool) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		name := string(m.Descriptor().Name() + "." + f.Name())
		private, classified := c[name]
		if !classified && !allPrivate {
			t.Errorf("may readers without a key see %s? Add it to testdata/status-fields.txt", name)
		}
		private = private || allPrivate
		text := map[bool]string{false: "PUBLIC ", true: "PRIVATE "}[private] + name
		var v protoreflect.Value
		switch {
		case f.IsMap():
			t.Errorf("%s: the test cannot fill a map", name)
		case f.Message() != nil && f.IsList():
			c.fill(t, m.Mutable(f).List().AppendMutable().Message(), private)
		case f.Message() != nil:
			c.fill(t, m.Mutable(f).Message(), private)
		case f.Kind() == protoreflect.StringKind:
			v = protoreflect.ValueOf(text)
		case f.Kind() == protoreflect.BytesKind:
			v = protoreflect.ValueOf([]byte(text))
		case f.Kind() == protoreflect.Fixed64Kind:
			v = protoreflect.ValueOf(uint64(1))
		}
		if v.IsValid() && f.IsList() {
			m.Mutable(f).List().Append(v)
		} else if v.IsValid() {
			m.Set(f, v)
		}
	}
}

// TestPublic: each field of the status is classified, and exactly the private ones are removed, from a copy.
func TestPublic(t *testing.T) {
	classes, status, routes := readFieldClasses(t), &wire.NodeStatus{}, &wire.Routes{}
	classes.fill(t, status.ProtoReflect(), false)
	classes.fill(t, routes.ProtoReflect(), false)
	status.Snapshots.Newest = append(status.Snapshots.Newest, &wire.NamedSnapshot{Name: "PUBLIC, of the cluster key"})
	before := status.String()
	shown := Public(status).String()
	if _, leak, found := strings.Cut(shown+routes.String(), "PRIVATE "); found {
		t.Errorf("readers without a key see %.40s", leak)
	}
	if got, want := strings.Count(shown, "PUBLIC"), strings.Count(before, "PUBLIC"); got != want {
		t.Errorf("%d of %d public texts are left", got, want)
	}
	if status.String() != before {
		t.Error("the original has changed")
	}
}
