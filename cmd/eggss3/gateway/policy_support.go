package gateway

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/versity/versitygw/auth"
)

// conditionKeys are those to which versitygw gives a value. It accepts more in a policy, such as aws:username.
var conditionKeys = []string{
	"aws:CurrentTime", "aws:EpochTime", "aws:Referer", "aws:SecureTransport", "aws:SourceIp", "aws:UserAgent",
	"s3:delimiter", "s3:max-keys", "s3:prefix", "s3:VersionId", "s3:x-amz-acl",
}

// policyVariable matches a variable in a resource or in the value of a condition.
var policyVariable = regexp.MustCompile(`\$\{[^}]*\}`)

// UnsupportedInPolicy names the variables of a bucket policy, and its condition keys that never have a value. It
// returns "" if there are none, or if text is no policy.
func UnsupportedInPolicy(text []byte) string {
	policy, err := auth.ParsePolicyDocument(text)
	if err != nil {
		return ""
	}
	found := make(map[string]bool)
	for _, s := range policy.Statement {
		values := slices.Collect(maps.Keys(s.Resources))
		var operators map[string]map[string]any
		_ = json.Unmarshal(s.Condition, &operators) // it is absent, or versitygw denies what the statement covers
		for _, keys := range operators {
			for key, value := range keys {
				if !slices.ContainsFunc(conditionKeys, func(k string) bool { return strings.EqualFold(k, key) }) {
					found["the condition key "+key] = true
				}
				values = append(values, ConditionTexts(value)...)
			}
		}
		for _, value := range values {
			for _, variable := range policyVariable.FindAllString(value, -1) {
				found["the variable "+variable] = true
			}
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(found)), ", ")
}

// ConditionTexts returns the strings in the decoded value of a condition key, which is a scalar or a list.
func ConditionTexts(value any) (texts []string) {
	list, _ := value.([]any)
	for _, v := range append(list, value) {
		if text, ok := v.(string); ok {
			texts = append(texts, text)
		}
	}
	return texts
}
