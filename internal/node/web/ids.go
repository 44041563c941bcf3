package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
)

// idKeys are the fields that hold ids: 64 bits, of which JavaScript and jq keep only 53 of a JSON number.
var idKeys = map[string]bool{
	"id": true, "node": true, "cluster": true, "leader": true, "leaders": true, "voters": true, "learners": true,
	"leaving": true, "Cluster": true, "Silent": true,
}

// withTexts returns v as it is in JSON, with "id_text": "67790…" next to each "id": as 16 hexadecimal digits, which is
// how commands print and take ids.
func withTexts(v any) any {
	b, err := json.Marshal(v)
	if err != nil {
		return v
	}
	var tree any
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	if d.Decode(&tree) != nil {
		return v
	}
	addTexts(tree)
	return tree
}

func addTexts(v any) {
	switch v := v.(type) {
	case []any:
		for _, x := range v {
			addTexts(x)
		}
	case map[string]any:
		texts := map[string]any{}
		for k, x := range v {
			if text := idText(x); idKeys[k] && text != nil {
				texts[k+"_text"] = text
			} else {
				addTexts(x)
			}
		}
		maps.Copy(v, texts)
	}
}

// idText is an id, or a list of them, in text; nil for anything else.
func idText(v any) any {
	switch v := v.(type) {
	case json.Number:
		if n, err := strconv.ParseUint(v.String(), 10, 64); err == nil {
			return fmt.Sprintf("%016x", n)
		}
	case []any:
		all := make([]any, 0, len(v))
		for _, x := range v {
			text := idText(x)
			if text == nil {
				return nil
			}
			all = append(all, text)
		}
		return all
	}
	return nil
}
