package lossy

import (
	"os"
	"strings"
	"testing"
)

func TestUsersOf(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Create(dir + "/held")
	if err != nil {
		t.Fatal(err)
	}
	open := usersOf(dir)
	f.Close()
	if len(open) == 0 || !strings.HasSuffix(open[0], "/held") {
		t.Errorf("users of an open file: %q", open)
	}
}
