package client_test

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"eggsfs/internal/model/lease"
)

func TestMain(m *testing.M) {
	lease.CommonTime = time.Nanosecond // most tests have several clients active in one directory
	goleak.VerifyTestMain(m)
}
