package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"

	"eggsfs/cmd/eggss3/gateway"
)

// emptyPrefixes is a backend in whose policies s3:prefix matches a list without a prefix. versitygw gives that key no
// value then, and has no way to add one.
type emptyPrefixes struct{ backend }

// GetBucketPolicy returns the policy by which such a list is decided. Other requests get it unchanged.
func (b emptyPrefixes) GetBucketPolicy(ctx context.Context, bucket string) ([]byte, error) {
	text, err := b.backend.GetBucketPolicy(ctx, bucket)
	o, _ := ctx.Value(operationKey{}).(*operation)
	request, ok := ctx.(*fasthttp.RequestCtx)
	isList := ok && o != nil && (o.name == "ListObjects" || o.name == "ListObjectVersions")
	if err != nil || !isList || len(request.QueryArgs().Peek("prefix")) > 0 {
		return text, err
	}
	var policy struct {
		Version   json.RawMessage `json:",omitempty"`
		Statement []prefixStatement
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&policy) != nil {
		return text, nil // an earlier release has stored an invalid condition, with which versitygw deals
	}
	policy.Statement = slices.DeleteFunc(policy.Statement, prefixStatement.settleEmptyPrefix)
	if text, err = json.Marshal(policy); err != nil {
		return nil, fmt.Errorf("encode the policy of bucket %s for a list: %w", bucket, err)
	}
	return text, nil
}

// prefixStatement is a statement of a policy, with its conditions by operator and key.
type prefixStatement struct {
	Effect, Principal, Action, Resource json.RawMessage           `json:",omitempty"`
	Condition                           map[string]map[string]any `json:",omitempty"`
}

// stringOperator matches the operators that compare texts. Its groups are the negation and the comparison.
var stringOperator = regexp.MustCompile(`^(?:For\w+:)?String(Not)?(Equals|Like)`)

// settleEmptyPrefix removes the conditions on s3:prefix that hold because a value matches the empty prefix. It reports
// whether a negated one fails for that reason, so that the statement does not apply.
func (s prefixStatement) settleEmptyPrefix() (fails bool) {
	for operator, keys := range s.Condition {
		parts := stringOperator.FindStringSubmatch(operator)
		matchesEmpty := func(v string) bool {
			isWildcard := parts[2] == "Like" && strings.Trim(v, "*") == ""
			return v == "" || isWildcard
		}
		for key, value := range keys {
			comparesPrefix := parts != nil && strings.EqualFold(key, "s3:prefix")
			if comparesPrefix && slices.ContainsFunc(gateway.ConditionTexts(value), matchesEmpty) {
				delete(keys, key)
				fails = fails || parts[1] == "Not"
			}
		}
	}
	return fails
}
