package lifecycle

import (
	"bytes"
	"encoding/xml"
	"slices"
)

// containers are the elements that have others in them, and no text.
var containers = []string{
	"LifecycleConfiguration", "Rule", "Filter", "And", "Tag", "Expiration", "NoncurrentVersionExpiration",
	"AbortIncompleteMultipartUpload",
}

// checkShape refuses what xml.Unmarshal drops without an error: <Filter>tmp/</Filter> would select the whole bucket.
// text is well-formed.
func checkShape(text []byte) error {
	type element struct {
		name     string
		children []string
	}
	var open []element
	for d := xml.NewDecoder(bytes.NewReader(text)); ; {
		token, err := d.Token()
		if err != nil {
			return malformed("The lifecycle configuration is not valid: %v.", err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if len(open) > 0 {
				parent := &open[len(open)-1]
				if parent.children, err = addChild(parent.name, parent.children, t); err != nil {
					return err
				}
			}
			open = append(open, element{name: t.Name.Local})
		case xml.EndElement:
			if open = open[:len(open)-1]; len(open) == 0 {
				return nil
			}
		case xml.CharData:
			if n := len(open); n > 0 && slices.Contains(containers, open[n-1].name) && len(bytes.TrimSpace(t)) > 0 {
				return malformed("The element %s cannot contain text.", open[n-1].name)
			}
		}
	}
}

// addChild checks an element, and adds it to those of its parent if it may appear only once.
func addChild(parent string, children []string, child xml.StartElement) ([]string, error) {
	name := child.Name.Local
	isData := func(a xml.Attr) bool { return a.Name.Local != "xmlns" && a.Name.Space != "xmlns" }
	switch {
	case !slices.Contains(containers, parent), parent == "Tag" && name != "Key" && name != "Value":
		return nil, malformed("The element %s cannot contain %s.", parent, name)
	case slices.ContainsFunc(child.Attr, isData):
		return nil, malformed("The element %s cannot have attributes.", name)
	case slices.Contains(children, name):
		return nil, malformed("The element %s contains %s twice.", parent, name)
	case name == "Rule", name == "Tag":
		return children, nil
	}
	return append(children, name), nil
}
