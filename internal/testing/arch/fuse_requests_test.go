package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"testing"

	"eggsfs/internal/testing/require"
)

// TestAllRequestsAreTracked: a request that killable omits counts as queued in the kernel, so that an unlock before
// Linux 6.16 waits for it. Its process cannot be killed either.
func TestAllRequestsAreTracked(t *testing.T) {
	paths, err := filepath.Glob("../../../fuse/*.go")
	require.NoError(t, err)
	handlers := map[string]map[string]bool{"*fileSystem": {}, "killable": {}}
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		require.NoError(t, err)
		for _, decl := range file.Decls {
			f, ok := decl.(*ast.FuncDecl)
			if !ok || f.Recv == nil || !f.Name.IsExported() || f.Type.Params.NumFields() == 0 {
				continue
			}
			names := handlers[types.ExprString(f.Recv.List[0].Type)]
			if names != nil && types.ExprString(f.Type.Params.List[0].Type) == "<-chan struct{}" {
				names[f.Name.Name] = true
			}
		}
	}
	if !handlers["*fileSystem"]["Lookup"] {
		t.Fatal("found no handlers in package fuse")
	}
	for name := range handlers["*fileSystem"] {
		if !handlers["killable"][name] {
			t.Errorf("fuse.killable has no method %s", name)
		}
	}
}
