package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/versity/versitygw/s3err"
)

// policyElements are the elements that an object of a policy must and may have, by its path. Like encoding/json, the
// check ignores their case. versitygw itself checks the names in a condition.
var policyElements = map[string]struct{ required, optional []string }{
	"":                     {optional: []string{"Version", "Id", "Statement"}},
	"/Statement":           {[]string{"Effect", "Principal", "Action", "Resource"}, []string{"Sid", "Condition"}},
	"/Statement/Principal": {required: []string{"AWS"}},
}

func malformedPolicy(format string, args ...any) error {
	return s3err.APIError{
		Code: "MalformedPolicy", HTTPStatusCode: http.StatusBadRequest, Description: fmt.Sprintf(format, args...),
	}
}

// checkPolicyElements refuses a policy with an unknown, repeated or missing element, all of which versitygw ignores.
// A Deny with NotPrincipal would deny nothing, and an Allow with a misspelled Condition would always apply.
func checkPolicyElements(text []byte) error {
	if !json.Valid(text) { // which also limits the depth
		return nil // versitygw refuses it
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return checkPolicyValue(d, "")
}

// checkPolicyValue reads the next value, which is at path.
func checkPolicyValue(d *json.Decoder, path string) error {
	t, err := d.Token()
	switch {
	case err != nil:
	case t == json.Delim('{'):
		err = checkPolicyObject(d, path)
	case t == json.Delim('['):
		for err == nil && d.More() {
			err = checkPolicyValue(d, path)
		}
	default:
		return nil
	}
	if err == nil {
		_, err = d.Token() // the closing bracket
	}
	return err
}

// checkPolicyObject reads the elements of the object at path.
func checkPolicyObject(d *json.Decoder, path string) error {
	elements, fixed := policyElements[path]
	seen := make(map[string]bool)
	for d.More() {
		t, err := d.Token()
		if err != nil {
			return err
		}
		name := t.(string)
		key, inner := name, "condition" // any path that is not in policyElements
		if fixed {
			known := slices.Concat(elements.required, elements.optional)
			i := slices.IndexFunc(known, func(element string) bool { return strings.EqualFold(element, name) })
			if i < 0 {
				return malformedPolicy("This gateway does not support the element %q of a policy.", name)
			}
			key, inner = known[i], path+"/"+known[i]
		}
		if seen[key] {
			return malformedPolicy("The policy repeats the element %q.", name)
		}
		seen[key] = true
		if err := checkPolicyValue(d, inner); err != nil {
			return err
		}
	}
	for _, name := range elements.required {
		if !seen[name] {
			return malformedPolicy("The policy lacks the element %s.", name)
		}
	}
	return nil
}
