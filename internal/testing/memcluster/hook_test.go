package memcluster

import (
	"errors"
	"reflect"
	"testing"

	"eggsfs/client"
	"eggsfs/eggs"
	"eggsfs/internal/testing/require"
)

// TestHookedHasAllMethods: a mount finds the optional methods of writers and readers by type assertions. If a wrapper
// lacked one, the tests of the mount would take a fallback instead of the path that users get.
func TestHookedHasAllMethods(t *testing.T) {
	plain := New(t, Config{}).Client()
	id := Put(t, plain, eggs.Root, "f", 1)
	var types [2][2]reflect.Type
	for i, c := range []client.API{plain, new(Hook).Wrap(plain)} {
		w, err := c.Create(t.Context(), eggs.Root, "g", client.CreateOptions{})
		require.NoError(t, err)
		r, err := c.Open(t.Context(), id)
		require.NoError(t, err)
		types[i] = [2]reflect.Type{reflect.TypeOf(w), reflect.TypeOf(r)}
	}
	for i, inner := range types[0] {
		for method := range inner.Methods() {
			name := method.Name
			if _, ok := types[1][i].MethodByName(name); !ok && name != "ReadInto" { // View is its public form
				t.Errorf("%v lacks %s", types[1][i], name)
			}
		}
	}
}

// TestHook: a call that the hook fails has no effect, except for "Closed", which follows the effect.
func TestHook(t *testing.T) {
	var hook Hook
	c := hook.Wrap(New(t, Config{}).Client())
	for op, linked := range map[string]bool{"Close": false, "Closed": true} {
		w, err := c.Create(t.Context(), eggs.Root, "earlier name", client.CreateOptions{})
		require.NoError(t, err)
		w.Rename(op)
		hook.Fail(op, op, eggs.Indeterminate)
		if _, err := w.Close(t.Context()); !errors.Is(err, eggs.Indeterminate) {
			t.Errorf("%s: Close returned %v", op, err)
		}
		if _, err := c.Lookup(t.Context(), eggs.Root, op); (err == nil) != linked {
			t.Errorf("%s: Lookup returned %v", op, err)
		}
	}
}
