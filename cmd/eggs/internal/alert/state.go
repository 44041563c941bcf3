package alert

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"eggsfs/internal/durable"
)

// maxFileBytes bounds the state and the settings. It is enough for a problem on each of 10,000 disks.
const maxFileBytes = 16 << 20

// state is the content of the state file.
type state struct {
	Seen     problems  `json:"seen"`     // at the last check; never nil in a file
	Reported problems  `json:"reported"` // what the administrator knows of
	Sent     time.Time `json:"sent"`     // the last message
}

// readFile reads a regular file of bounded size.
func readFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%s is not a regular file of at most %d MiB", path, maxFileBytes>>20)
	}
	return os.ReadFile(path)
}

// loadState reads a state file, which may be missing or empty. It refuses other files, since save would replace them.
func loadState(path string) (s state, err error) {
	b, err := readFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return s, fmt.Errorf("read the state of notifications: %w", err)
	}
	if len(b) == 0 {
		return s, nil
	}
	if json.Unmarshal(b, &s) != nil || s.Seen == nil {
		return state{}, fmt.Errorf("read the state of notifications: %s has other content; remove it, or name "+
			"another file", path)
	}
	return s, nil
}

// save replaces the state file atomically.
func (s state) save(path string) error {
	text, err := json.Marshal(s)
	if err == nil {
		err = durable.Replace(path, append(text, '\n'), nil)
	}
	if err != nil {
		return fmt.Errorf("save the state of notifications in %s: %w", path, err)
	}
	return nil
}
