package quoted

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// variable stands for a part of a text that is only known at run time.
const variable = "VARIABLE"

var formatVerb = regexp.MustCompile(`%(\[\d+\])?[-+#.\d]*[a-z]`)

// text is a string literal, or a concatenation that has one.
type text struct {
	where  token.Position
	value  string
	isHelp bool // it has a raw string of several lines
}

// skipped are the directories without messages for users.
var skipped = []string{"bin", "run", "tools", "testing", "testdata", "jepsen", "kubetest"}

// textsOf returns the texts that contain a word, from all Go files of the product.
func textsOf(tree fs.FS, word string) (all []text, err error) {
	err = fs.WalkDir(tree, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		isHidden := name != "." && strings.HasPrefix(d.Name(), ".")
		if d.IsDir() && (isHidden || slices.Contains(skipped, d.Name())) {
			return fs.SkipDir
		}
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil || !strings.Contains(string(source), word) {
			return err
		}
		set := token.NewFileSet()
		file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
		if err == nil {
			all = append(all, textsIn(set, file, word)...)
		}
		return err
	})
	return all, err
}

func textsIn(set *token.FileSet, file *ast.File, word string) (all []text) {
	joined := map[ast.Expr]bool{} // the parts of the concatenations so far
	var join func(e ast.Expr, t *text)
	join = func(e ast.Expr, t *text) {
		if sum, ok := e.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
			joined[e] = true
			join(sum.X, t)
			join(sum.Y, t)
		} else if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			joined[e] = true
			value, _ := strconv.Unquote(literal.Value) // the parser has checked it
			t.value += formatVerb.ReplaceAllString(value, variable)
			t.isHelp = t.isHelp || strings.Contains(literal.Value, "\n")
		} else {
			t.value += variable
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if field, ok := n.(*ast.KeyValueExpr); ok {
			if key, ok := field.Key.(*ast.Ident); ok && (key.Name == "Use" || key.Name == "Op") {
				return false
			}
		}
		if e, ok := n.(ast.Expr); ok && !joined[e] {
			t := text{where: set.Position(e.Pos())}
			if join(e, &t); strings.Contains(t.value, word) {
				all = append(all, t)
			}
		}
		return true
	})
	return all
}

// repository is the source tree, as the test of a program in cmd sees it.
var repository = os.DirFS("../..")
