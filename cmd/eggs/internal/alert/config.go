package alert

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Config is the content of alert.conf.
type Config struct{ Command, Ignore, Cluster, KeyFile string }

var (
	lineEnd    = regexp.MustCompile(`\r*\n|\r`)
	assignment = regexp.MustCompile(`^(?:export\s+)?(\w+)\s*=\s*(.*)$`)
	quoted     = regexp.MustCompile(`^(?:'([^']*)'|"((?:[^"\\]|\\.)*)")(?:\s+#.*)?$`)
	escaped    = regexp.MustCompile("\\\\([\"\\\\$`])")
	comment    = regexp.MustCompile(`(^|\s+)#[^"']*$`)
)

// ReadConfig reads lines of NAME=VALUE, in UTF-8 or UTF-16 and with any line ends. It replaces systemd's
// EnvironmentFile, which ignores a misspelled name, and the line after a byte-order mark.
func ReadConfig(path string) (c Config, err error) {
	b, err := readFile(path)
	if err == nil {
		b, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), b)
	}
	if err != nil {
		return c, err
	}
	for i, line := range lineEnd.Split(string(b), -1) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		if err := c.set(line); err != nil {
			return c, fmt.Errorf("%s, line %d: %w", path, i+1, err)
		}
	}
	return c, nil
}

func (c *Config) set(line string) error {
	m := assignment.FindStringSubmatch(line)
	if m == nil {
		return errors.New(`expected NAME="VALUE" on one line`)
	}
	name, value := strings.ToUpper(m[1]), m[2]
	field := map[string]*string{
		"COMMAND": &c.Command, "IGNORE": &c.Ignore, "EGGS_CLUSTER": &c.Cluster, "EGGS_KEY_FILE": &c.KeyFile,
	}[name]
	switch inner := quoted.FindStringSubmatch(value); {
	case field == nil:
		return fmt.Errorf("unknown name %s; the names are COMMAND, IGNORE, EGGS_CLUSTER and EGGS_KEY_FILE", name)
	case *field != "":
		return fmt.Errorf("%s is already set", name)
	case inner != nil:
		*field = inner[1] + escaped.ReplaceAllString(inner[2], "$1")
	case strings.IndexAny(value, `"'“”„‘’`) == 0:
		return fmt.Errorf(`%s: expected one pair of plain quotes around the whole value, and \" within it`, name)
	default:
		*field = comment.ReplaceAllString(value, "")
	}
	return nil
}
