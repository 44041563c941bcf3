package main

import (
	"strings"
	"testing"
)

// testPolicyElements: a policy is stored only if all of it takes effect.
func (s *server) testPolicyElements(t *testing.T) {
	s.expect(t, 200, "PUT /elements", "")
	const (
		who    = `"Principal":"*"`
		what   = `"Action":"s3:GetObject"`
		where  = `"Resource":"arn:aws:s3:::elements/*"`
		all    = who + "," + what + "," + where
		secure = `"Bool":{"aws:SecureTransport":"true"}`
	)
	policy := func(elements ...string) string {
		return `{"Statement":[{"Effect":"Deny",` + strings.Join(elements, ",") + `}]}`
	}
	for _, c := range []struct{ cause, text string }{
		{"NotPrincipal", policy(`"NotPrincipal":{"AWS":"me"}`, what, where)},
		{"NotAction", policy(who, `"NotAction":"s3:GetObject"`, where)},
		{"NotResource", policy(who, what, where, `"NotResource":"arn:aws:s3:::elements/a"`)},
		{"Conditions", policy(all, `"Conditions":{`+secure+`}`)},
		{"Condİtion", policy(all, `"Condİtion":{`+secure+`}`)}, // its lower case is "condition"
		{"CanonicalUser", policy(`"Principal":{"AWS":"*","CanonicalUser":"me"}`, what, where)},
		{"Statements", `{"Statements":[],` + policy(all)[1:]},
		{"repeats", `{"Statement":[],` + policy(all)[1:]},
		{"repeats", policy(all, `"effect":"Allow"`)},
		{"repeats", policy(all, `"Condition":{`+secure+","+secure+`}`)},
		{"lacks the element Principal", policy(what, where)},
		{"lacks the element Action", policy(who, where)},
		{"principal", policy(`"Principal":null`, what, where)},
		{"action", policy(who, `"Action":null`, where)},
	} {
		s.expect(t, 400, "PUT /elements?policy", c.text).has(t, "MalformedPolicy", c.cause)
	}
	s.expect(t, 404, "GET /elements?policy", "")
	for _, text := range []string{
		`{"Version":"2012-10-17","Id":"x",` + policy(`"Sid":"y"`, all, `"Condition":{`+secure+`}`)[1:],
		policy(`"principal":{"aws":["*"]}`, what, where),
		policy(who, `"Action":"*"`, where),
	} {
		s.expect(t, 204, "PUT /elements?policy", text)
	}
}
