package policytags

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"eggsfs/internal/settings/units"
	"eggsfs/wire"
)

// Limits are the limits of a quota to set. Those that are nil stay as they are.
type Limits struct{ bytes, files *uint64 }

// parseLimit reads the value of quota, stored, history or files. The value none lifts the limit, and is 0.
func parseLimit(tag, value string) (n uint64, err error) {
	switch {
	case value == "none":
	case tag != "files":
		n, err = units.ParseSize(value)
		if err != nil {
			return 0, fmt.Errorf("policy: %s: %w; %[1]s=none means no limit", tag, err)
		}
	default:
		n, err = strconv.ParseUint(value, 10, 63)
	}
	if err != nil || value != "none" && (n == 0 || n > 1<<62) {
		also := ""
		if tag == "files" {
			also = ", and files=changeable or write-once says what programs may do with them"
		}
		return 0, fmt.Errorf("policy: %s: %q is no limit; %s=none lifts it%s", tag, value, tag, also)
	}
	return n, nil
}

// smallestBareBudget is the least budget without a unit that nobody means as a number of days or versions, in bytes.
const smallestBareBudget = 1 << 20

// TimeLikeBudget returns the value of history in a list of tags if it was probably meant as a time, such as 30 or 6m.
// Otherwise it returns "". Parse reads such a value as a size all the same.
func TimeLikeBudget(list []string) string {
	var value string
	for _, s := range list {
		if name, v, _ := strings.Cut(s, "="); name == "history" {
			value = strings.TrimSpace(v) // the last one applies
		}
	}
	size, err := units.ParseSize(value)
	isSmallAndBare := size < smallestBareBudget && strings.Trim(value, "0123456789.,_") == ""
	if err == nil && (isSmallAndBare || strings.HasSuffix(value, "m")) {
		return value
	}
	return ""
}

// parse reads the value of quota=SIZE or files=NUMBER.
func (l *Limits) parse(tag, value string) error {
	n, err := parseLimit(tag, value)
	if err != nil {
		return err
	}
	if tag == "quota" {
		l.bytes = &n
	} else {
		l.files = &n
	}
	return nil
}

// Over returns the new quota of a directory that has an old one, or nil if nothing changes.
func (l Limits) Over(old *wire.QuotaPolicy) *wire.QuotaPolicy {
	if l.bytes == nil && l.files == nil {
		return nil
	}
	return &wire.QuotaPolicy{
		MaxBytes: *cmp.Or(l.bytes, new(old.GetMaxBytes())),
		MaxFiles: *cmp.Or(l.files, new(old.GetMaxFiles())),
	}
}
