package gateway

import (
	"context"
	"encoding/json"

	"github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/s3err"
)

// policyDocument is a bucket policy with the text of each statement.
type policyDocument struct {
	Version   json.RawMessage `json:",omitempty"`
	Statement []json.RawMessage
}

// parsedPolicy is a stored bucket policy, which is parsed once, with the settings.
type parsedPolicy struct {
	document   policyDocument
	statements []auth.BucketPolicyItem // in the order of document.Statement
}

// parsePolicy returns nil if text is no policy.
func parsePolicy(text string) *parsedPolicy {
	p := &parsedPolicy{}
	if json.Unmarshal([]byte(text), &p.document) != nil || p.document.Statement == nil {
		return nil
	}
	p.statements = make([]auth.BucketPolicyItem, len(p.document.Statement))
	for i, statement := range p.document.Statement {
		if json.Unmarshal(statement, &p.statements[i]) != nil {
			return nil
		}
	}
	return p
}

// PolicyFor returns the part of a bucket's policy that can decide a request, since versitygw takes a policy only as
// text, and decodes it for each decision. It omits what the policy allows only to other accounts than access or, unless
// key is empty, only for other objects. It never omits a Deny. It returns an S3 error.
func (g *Gateway) PolicyFor(ctx context.Context, name, access, key string) ([]byte, error) {
	s, err := g.set(ctx, name)
	switch {
	case err != nil:
		return nil, err
	case s.Policy == "":
		return nil, s3err.GetBucketErr(s3err.ErrNoSuchBucketPolicy, name)
	case s.policy == nil: // versitygw reports what is wrong
		return []byte(s.Policy), nil
	}
	part := policyDocument{Version: s.policy.document.Version, Statement: []json.RawMessage{}}
	object := name + "/" + key
	for i, statement := range s.policy.statements {
		_, namesAll := statement.Principals[everyone]
		_, namesAccount := statement.Principals[access]
		applies := namesAll || namesAccount
		if applies && key != "" {
			applies = statement.Resources.FindMatch(object, nil) || statement.Resources.FindMatch(name, nil)
		}
		if applies || statement.Effect != auth.BucketPolicyAccessTypeAllow {
			part.Statement = append(part.Statement, s.policy.document.Statement[i])
		}
	}
	text, err := json.Marshal(part)
	return text, g.fail(err)
}
