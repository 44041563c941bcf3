package main

import (
	"fmt"
	"strings"
	"testing"
)

// testPolicyVariables: a policy with a variable, or with a condition key that has no value, was stored. Its Deny
// denied nothing.
func (s *server) testPolicyVariables(t *testing.T) {
	s.expect(t, 200, "PUT /variables", "")
	policy := func(key, condition string) string {
		return `{"Version":"2012-10-17","Statement":[{"Sid":"${x}","Effect":"Deny","Principal":"*","Action":"s3:*",` +
			`"Resource":["arn:aws:s3:::variables/` + key + `"],"Condition":{` + condition + `}}]}`
	}
	for _, c := range []struct{ cause, key, condition string }{
		{"key aws:username", "*", `"StringEquals":{"aws:username":"ben"}`},
		{"key AWS:UserId", "*", `"StringNotLike":{"AWS:UserId":["ben"]}`},
		{"key aws:PrincipalArn", "*", `"ArnEquals":{"aws:\u0050rincipalArn":"ben"}`},
		{"key aws:MultiFactorAuthAge", "*", `"Null":{"aws:MultiFactorAuthAge":true}`},
		{"key aws:SourceİP", "*", `"IpAddress":{"aws:SourceİP":"127.0.0.1"}`}, // its lower case is a known key
		{"variable ${aws:username}", "${aws:username}/*", ""},
		{"variable ${aws:userid}", `\u0024\u007baws:userid}/*`, ""},
		{"variable ${*}", "${*}", ""},
		{"variable ${aws:username}", "*", `"StringLike":{"s3:prefix":["","\u0024{aws:username}/*"]}`},
		{"variable ${aws:username}", "*", `"StringLike":{"s3:prefix":"${aws:username}/*"}`},
	} {
		s.expect(t, 400, "PUT /variables?policy", policy(c.key, c.condition)).
			has(t, "MalformedPolicy", "bucket variables", c.cause)
	}
	s.expect(t, 404, "GET /variables?policy", "")
	s.expect(t, 204, "PUT /variables?policy", policy("$a/{b}/aws:username", `"StringLike":{"AWS:referer":["$","{a}"]}`))
}

// testEmptyPrefix: no value of s3:prefix matched a list of the whole bucket, so the usual Allow for the top level
// allowed nothing, and a Deny for all prefixes left that list open.
func (s *server) testEmptyPrefix(t *testing.T) {
	owner, guest := s.addUser(t, "landlord"), s.addUser(t, "lodger")
	owner.expect(t, 200, "PUT /prefixes", "")
	statement := func(effect, condition string) string {
		return fmt.Sprintf(`{"Effect":%q,"Principal":"*","Action":["s3:ListBucket","s3:ListBucketVersions"],`+
			`"Resource":"arn:aws:s3:::prefixes","Condition":{%s}}`, effect, condition)
	}
	allow := func(condition string) string { return statement("Allow", condition) }
	deny := func(condition string) string { return allow("") + "," + statement("Deny", condition) }
	for _, c := range []struct {
		statements   string
		empty, other int // the status without a prefix, and with the prefix b/
	}{
		{allow(`"StringEquals":{"s3:prefix":["","a/"]}`), 200, 403},
		{allow(`"ForAnyValue:StringLike":{"S3:Prefix":"*"}`), 200, 200},
		{allow(`"StringEquals":{"s3:prefix":["*","b/"]}`), 403, 200},
		{allow(`"StringEquals":{"s3:prefix":"","s3:delimiter":"/"}`), 403, 403},
		{allow(`"StringEquals":{"s3:prefix":""},"NumericGreaterThan":{"aws:EpochTime":1000000000}`), 200, 403},
		{allow(`"StringNotEquals":{"s3:prefix":""}`), 403, 200},
		{deny(`"StringLike":{"s3:prefix":"*"}`), 403, 403},
		{deny(`"StringNotLike":{"s3:prefix":["","a/*"]}`), 200, 403},
		{deny(`"StringNotLike":{"s3:prefix":"b/*"}`), 403, 200},
		{deny(`"Null":{"s3:prefix":true}`), 403, 200},
	} {
		policy := `{"Statement":[` + c.statements + `]}`
		owner.expect(t, 204, "PUT /prefixes?policy", policy)
		owner.expect(t, 200, "GET /prefixes?policy", "").has(t, policy)
		for query, want := range map[string]int{
			"": c.empty, "?list-type=2&prefix=": c.empty, "?versions": c.empty, "?prefix=b%2F": c.other,
		} {
			signed := guest.send(t, "GET /prefixes"+query, "")
			unsigned := roundTrip(t, s.newRequest(t, "GET /prefixes"+query, ""))
			if signed.status != want || unsigned.status != want {
				t.Errorf("%s: %q has status %d, and %d unsigned, want %d",
					c.statements, query, signed.status, unsigned.status, want)
			}
		}
	}
}

// testPolicySize: a policy of megabytes was accepted, and slowed every request to its bucket.
func (s *server) testPolicySize(t *testing.T) {
	s.expect(t, 200, "PUT /sizes", "")
	policy := policyOf("Allow * GetObject sizes/*")
	largest := policy + strings.Repeat(" ", 20480-len(policy))
	s.expect(t, 400, "PUT /sizes?policy", largest+" ").has(t, "MalformedPolicy", "at most 20480")
	s.expect(t, 404, "GET /sizes?policy", "")
	s.expect(t, 204, "PUT /sizes?policy", largest)
}

// testStatementsOfKey: a request is decided by the statements for its key, however that is spelled. A copy has two.
func (s *server) testStatementsOfKey(t *testing.T) {
	owner, guest := s.addUser(t, "selector"), s.addUser(t, "selectee")
	owner.expect(t, 200, "PUT /selected", "")
	owner.expect(t, 204, "PUT /selected?policy", policyOf("Allow selectee GetObject,PutObject selected/a+ä%",
		"Allow selectee PutObject selected/copy", "Allow selectee PutObject selected/dir/"))
	const key = "selected/a%2B%C3%A4%25"
	guest.expect(t, 200, "PUT /"+key, "x")
	guest.expect(t, 200, "GET /"+key, "")
	guest.expect(t, 200, "PUT /selected/copy\nx-amz-copy-source: "+key, "")
	guest.expect(t, 200, "PUT /selected/dir/", "")
	guest.expect(t, 403, "GET /selected/copy", "")
}
