// Package patch compiles the product with changes that its source files do not have: a guard taken away, a
// known bug planted. Tests need such builds to show that they can fail.
//
// A patch names a piece of a file and what stands there instead, with the word OFF in it. In the build, OFF is true
// while the variable EGGS_PATCH has the patch's name. So one build has all patches, and does what the product does
// until one is asked for.
//
// A patch does not follow its file: change it together with its line. Check finds forgotten ones, as part of
// go test ./internal/testing/arch.
package patch

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Variable is the environment variable that names the one patch in force. It is read at each patched line, so that a
// process can change it for itself.
const Variable = "EGGS_PATCH"

// Patch is a change of the product that can be switched on.
type Patch struct {
	Name string
	Cuts []Cut
}

// Cut is a piece of a file, and the same with a switch in it: OFF is true while the patch is in force.
type Cut struct{ File, Is, Switched string }

// Replace is the patch of one place.
func Replace(file, is, switched string) []Cut { return []Cut{{file, is, switched}} }

// Skip is the patch that leaves a whole statement out.
func Skip(file, is string) []Cut { return Replace(file, is, "if !OFF {\n"+is+"\n}") }

// Check reports the patches that do not fit their files: each piece must be there exactly once, and what stands there
// instead must be Go. top is the module's directory.
func Check(top string, patches []Patch) error {
	_, err := apply(top, patches)
	return err
}

// Overlay writes the patched files below dir, and returns the file for the flag -overlay of go build and go test.
func Overlay(top, dir string, patches []Patch) (string, error) {
	texts, err := apply(top, patches)
	if err != nil {
		return "", err
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for file, text := range texts {
		written := filepath.Join(dir, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(written, []byte(text), 0o644); err != nil {
			return "", err
		}
		replace[filepath.Join(top, file)] = written
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	list := filepath.Join(dir, "overlay.json")
	return list, os.WriteFile(list, b, 0o644)
}

// switches is the file that each patched package gets.
const switches = `package %s

import (
	"os"
	"slices"
)

func patched(names ...string) bool { return slices.Contains(names, os.Getenv(%q)) }
`

// apply returns the text of each file that the patches change or add.
func apply(top string, patches []Patch) (map[string]string, error) {
	names := map[Cut][]string{} // patches may share a cut
	files := map[string][]Cut{}
	for _, p := range patches {
		for _, c := range p.Cuts {
			if names[c] == nil {
				files[c.File] = append(files[c.File], c)
			}
			names[c] = append(names[c], fmt.Sprintf("%q", p.Name))
		}
	}
	texts := map[string]string{}
	var wrong []error
	for _, file := range slices.Sorted(maps.Keys(files)) {
		b, err := os.ReadFile(filepath.Join(top, file))
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		text, err := cutAll(string(b), files[file], names)
		if err != nil {
			wrong = append(wrong, err)
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, text, parser.SkipObjectResolution)
		if err != nil {
			wrong = append(wrong, fmt.Errorf("patched: %w", err))
			continue
		}
		texts[file] = text
		texts[filepath.Dir(file)+"/patched.go"] = fmt.Sprintf(switches, parsed.Name.Name, Variable)
	}
	return texts, errors.Join(wrong...)
}

// cutAll returns a file's text with all its cuts, each behind the switch of its patches.
func cutAll(text string, cuts []Cut, names map[Cut][]string) (string, error) {
	var wrong []error
	for _, c := range cuts {
		if n := strings.Count(text, c.Is); n != 1 {
			wrong = append(wrong, fmt.Errorf("%s: the patch %s is for a piece that is there %d times, not once: %q",
				c.File, names[c][0], n, c.Is))
		}
	}
	if wrong != nil {
		return "", errors.Join(wrong...)
	}
	// From the last to the first, so that places stay what they are.
	slices.SortFunc(cuts, func(a, b Cut) int {
		return cmp.Compare(strings.Index(text, b.Is), strings.Index(text, a.Is))
	})
	end := len(text)
	for _, c := range cuts {
		at := strings.Index(text, c.Is)
		if at < 0 || at+len(c.Is) > end { // a cut within it has changed it, or reaches into the next
			return "", fmt.Errorf("%s: the patch %s overlaps another", c.File, names[c][0])
		}
		on := "patched(" + strings.Join(names[c], ", ") + ")"
		text = text[:at] + strings.ReplaceAll(c.Switched, "OFF", on) + text[at+len(c.Is):]
		end = at
	}
	return text, nil
}
