package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"eggsfs/internal/testing/require"
)

var (
	// containing are the packages whose goroutines must not end the node. See docs/adr/0083.
	containing = []string{"raftshard", "cdc", "internal/maintenance/repair", "internal/maintenance/gc"}

	// catches are the functions that catch a panic of their argument.
	catches = []string{"Catch", "Contain", "Task", "Job", "contain", "stopOnPanic", "failOnPanic", "endOnPanic"}

	// bookkeeping is what a goroutine may call outside of its catch: it repeats the work, or hands over the result.
	bookkeeping = []string{"Every", "Wait", "Lock", "Unlock", "Err", "append", "len", "check", "fail"}

	// uncaught has the functions that start one goroutine without a catch, each with the reason.
	uncaught = map[string]string{
		"cdc/batcher.go sendBatch":                       "the timer only wakes the next sender",
		"cdc/epoch.go toShards":                          "it only pauses and calls the client, which is shared code",
		"cdc/forget.go removedOf":                        "likewise",
		"internal/maintenance/gc/erase.go eraseTogether": "it only calls the client, which is shared code",
	}
)

// TestGoroutinesCatchPanics checks that a panic in background work ends no node. A catch covers only its own goroutine,
// so one in the end of a file's repair ended all nodes.
func TestGoroutinesCatchPanics(t *testing.T) {
	unused := maps.Clone(uncaught)
	sources(t, func(rel string, set *token.FileSet, file *ast.File) {
		if !slices.Contains(containing, path.Dir(rel)) {
			return
		}
		for _, d := range file.Decls {
			name := rel
			if f, ok := d.(*ast.FuncDecl); ok {
				name += " " + f.Name.Name
			}
			for _, start := range withoutCatch(d) {
				if unused[name] == "" {
					t.Errorf("%s: a goroutine runs code outside of a catch: see docs/adr/0083", set.Position(start))
				}
				delete(unused, name)
			}
		}
	})
	for name := range unused {
		t.Errorf("%s needs no exception any more", name)
	}
}

// TestFindsGoroutinesWithoutCatch checks the rule itself, with each way to start a goroutine.
func TestFindsGoroutinesWithoutCatch(t *testing.T) {
	for code, want := range map[string]int{
		"go work()":                         1,
		"go func() { work() }()":            1,
		"wg.Go(work)":                       1,
		"g.TryGo(func() error { work() })":  1,
		"time.AfterFunc(d, s.work)":         1,
		"context.AfterFunc(ctx, newWork())": 1,
		"wg.Go(func() { defer f.end(); bug.Contain(ctx, work) })": 1,
		"wg.Go(func() { backoff.Every(ctx, d, work) })":           1,
		"go s.stopOnPanic(func() { go work() })":                  1,
		"go s.stopOnPanic(func() { work() })":                     0,
		"g.Go(bug.Task(ctx, func() error { return work() }))":     0,
		"wg.Go(func() { backoff.Every(ctx, d, bug.Job(work)) })":  0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() { "+code+" }", 0)
		require.NoError(t, err)
		if got := len(withoutCatch(file)); got != want {
			t.Errorf("%s: %d findings, want %d", code, got, want)
		}
	}
}

// withoutCatch returns where code starts goroutines that are not caught as a whole.
func withoutCatch(code ast.Node) (starts []token.Pos) {
	for n := range ast.Preorder(code) {
		var work ast.Expr
		switch n := n.(type) {
		case *ast.GoStmt:
			work = n.Call
			if f, ok := n.Call.Fun.(*ast.FuncLit); ok {
				work = f
			}
		case *ast.CallExpr:
			if len(n.Args) > 0 && slices.Contains([]string{"Go", "TryGo", "AfterFunc"}, callee(n)) {
				work = n.Args[len(n.Args)-1]
			}
		}
		if work != nil && !isCaught(work) {
			starts = append(starts, n.Pos())
		}
	}
	return starts
}

// isCaught reports whether work has a catch, and calls nothing but bookkeeping outside of it.
func isCaught(work ast.Expr) bool {
	var hasCatch, hasOther bool
	ast.Inspect(work, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		if slices.Contains(catches, callee(call)) {
			hasCatch = true
			return false
		}
		hasOther = hasOther || !slices.Contains(bookkeeping, callee(call))
		return true
	})
	return hasCatch && !hasOther
}

// callee returns the name of a called function, without its package or receiver.
func callee(call *ast.CallExpr) string {
	name := types.ExprString(call.Fun)
	return name[strings.LastIndex(name, ".")+1:]
}
