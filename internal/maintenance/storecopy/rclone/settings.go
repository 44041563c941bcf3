package rclone

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
)

// defaultTransfers is rclone's own.
const defaultTransfers = 4

var plainRate = regexp.MustCompile(`^(\d+(?:\.\d+)?)([A-Za-z]*)$`)

// Transfers returns how many large objects are transferred at a time. Each has a process of its own. They can share a
// plain limit of bandwidth, but no timetable.
func Transfers() int {
	if limit := os.Getenv("RCLONE_BWLIMIT"); limit != "" && limit != "off" && !plainRate.MatchString(limit) {
		return 1
	}
	if n, _ := strconv.Atoi(os.Getenv("RCLONE_TRANSFERS")); n > 0 {
		return n
	}
	return defaultTransfers
}

// bandwidthShare returns the flags of one of several concurrent processes.
func bandwidthShare(processes int) []string {
	m := plainRate.FindStringSubmatch(os.Getenv("RCLONE_BWLIMIT"))
	if m == nil {
		return nil
	}
	rate, _ := strconv.ParseFloat(m[1], 64) // the pattern has matched
	return []string{fmt.Sprintf("--bwlimit=%f%s", rate/float64(processes), m[2])}
}

// maxWrappers bounds a chain of remotes such as crypt and alias, which may have a cycle.
const maxWrappers = 8

// configFile returns the options in rclone's file, by remote.
func (s *Store) configFile(ctx context.Context) (file map[string]map[string]string, _ error) {
	err := s.command(ctx, "config", "dump").decode(&file)
	return file, err
}

// cryptBlockBytes is the unit that a crypt remote authenticates.
const cryptBlockBytes = 64 << 10

// inLastEncryptedBlock reports whether an offset is in the last block of an object of a crypt remote. rclone 1.60
// reports damage there as "unexpected EOF", like a closed connection.
func (s *Store) inLastEncryptedBlock(ctx context.Context, key string, offset int64) bool {
	file, _ := s.configFile(ctx) // the environment may suffice
	remote := s.cfg.Remote
	for range maxWrappers {
		if optionOf(file, remote, "type") == "crypt" {
			found, err := s.Stat(ctx, []string{key})
			return err == nil && found[key].Size-offset < cryptBlockBytes
		}
		remote = optionOf(file, remote, "remote")
	}
	return false
}

// checkClass refuses settings under which a new object cannot be read. A run reads its record, and moves objects.
func (s *Store) checkClass(ctx context.Context) error {
	file, err := s.configFile(ctx)
	if err != nil {
		return err
	}
	remote := s.cfg.Remote
	for range maxWrappers {
		class := cmp.Or(optionOf(file, remote, "storage_class"), optionOf(file, remote, "access_tier"))
		isAzure := optionOf(file, remote, "type") == "azureblob" // Google's class ARCHIVE can be read
		if class == "GLACIER" || class == "DEEP_ARCHIVE" || isAzure && strings.EqualFold(class, "archive") {
			return fmt.Errorf("write to %s: a run could not read its own objects in the class %s. "+
				"Remove that setting, and archive tree/ by a lifecycle rule: see docs/guide/object-store.md", s, class)
		}
		remote = optionOf(file, remote, "remote")
	}
	return nil
}

// optionOf finds an option of a remote: in its connection string, the environment, or the configuration file.
func optionOf(file map[string]map[string]string, remote, option string) string {
	if m := regexp.MustCompile(`,` + option + `=(?:["']([^"']*)|([^,:]*))`).FindStringSubmatch(remote); m != nil {
		return m[1] + m[2]
	}
	name, isType := strings.CutPrefix(remote, ":")
	name = name[:max(strings.IndexAny(name, ",:"), 0)]
	variable := func(prefix, option string) string { return os.Getenv(strings.ToUpper(prefix + "_" + option)) }
	kind := name
	if !isType {
		kind = cmp.Or(variable("RCLONE_CONFIG_"+name, "type"), file[name]["type"])
	}
	if option == "type" {
		return kind
	}
	return cmp.Or(variable("RCLONE_CONFIG_"+name, option), variable("RCLONE_"+kind, option), file[name][option])
}
