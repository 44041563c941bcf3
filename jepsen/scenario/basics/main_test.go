package basics

import (
	"testing"

	"eggsfs/jepsen/scenario"
)

func TestMain(m *testing.M) { scenario.Main(m, "../../../cmd") }
