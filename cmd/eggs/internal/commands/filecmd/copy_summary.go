package filecmd

import (
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/dustin/go-humanize"

	"eggsfs/cmd/eggs/internal/cli"
	"eggsfs/cmd/eggs/internal/transfer"
	"eggsfs/internal/display"
)

// skippedXattrs counts the files by the extended attributes that --preserve skips. It is safe for concurrent use.
type skippedXattrs struct {
	mu    sync.Mutex
	files map[string]int64
}

func (s *skippedXattrs) add(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.files == nil {
		s.files = map[string]int64{}
	}
	s.files[name]++
}

func (s *skippedXattrs) summarize(o *cli.Options) {
	for _, name := range slices.Sorted(maps.Keys(s.files)) {
		o.Say("skipped the attribute %s of %s, since it belongs to the source's system", cli.Quoted(name),
			display.Count(s.files[name], "file"))
	}
}

// verificationText says what --verify has compared, and with which result.
func verificationText(v transfer.Verification, withAttributes bool) string {
	result := "passed"
	if !v.Passed {
		result = "failed"
	}
	text := fmt.Sprintf("--verify has %s: it compared %s (%s) and %s", result, display.Count(v.Files, "file"),
		humanize.IBytes(uint64(v.Bytes)), display.Count(v.Directories, "directory"))
	switch {
	case !withAttributes:
		return text + ", without their attributes"
	case v.Skipped > 0:
		return text + ", with their attributes except for " + humanize.Comma(v.Skipped) + " skipped"
	}
	return text + ", with their attributes"
}
