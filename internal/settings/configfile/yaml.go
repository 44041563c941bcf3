package configfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// maxFileBytes is far more than a node with a thousand disks needs, and stops at /dev/zero.
const maxFileBytes = 1 << 20

// load returns the keys and values of all documents in a file, alternating. Its errors omit the path.
func load(path string) ([]*yaml.Node, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	if len(text) > maxFileBytes {
		return nil, fmt.Errorf("larger than %d bytes", maxFileBytes)
	}
	pairs, err := parseMapping(text)
	if err != nil {
		return nil, withLine(text, err)
	}
	return pairs, nil
}

// parseMapping returns the keys and values of a YAML text, alternating.
func parseMapping(text []byte) (pairs []*yaml.Node, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var doc yaml.Node
		if err := d.Decode(&doc); errors.Is(err, io.EOF) {
			return pairs, nil
		} else if err != nil {
			return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
		}
		switch top := doc.Content[0]; {
		case top.Kind == yaml.MappingNode:
			pairs = append(pairs, top.Content...)
		case top.Tag != "!!null":
			return nil, fmt.Errorf(`line %d: expected "KEY: VALUE", with a space after the colon`, top.Line)
		}
	}
}

// withLine adds the line to a syntax error that lacks it. The parser omits it for the first line and for bad encodings.
func withLine(text []byte, err error) error {
	if strings.HasPrefix(err.Error(), "line ") {
		return err
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	good := sort.Search(len(lines)-1, func(last int) bool {
		_, e := parseMapping(bytes.Join(lines[:last+1], nil))
		return e != nil && e.Error() == err.Error()
	})
	return fmt.Errorf("line %d: %w", good+1, err)
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}
