package metrics

import "time"

// How slow a disk is that an operator should look at.
const (
	SlowFactor = 5                      // times the median of the cluster's disks of its class
	SlowCall   = 100 * time.Millisecond // a busy disk may need half of it for a large write
)

// Requests count as failing, for the alert and the status, when the failed ones exceed both limits.
const (
	FailingShare = 0.01 // of all requests
	FailingRate  = 0.05 // per second, so that a few failures in an idle cluster don't count
)

// FullInDays is how early the alert and the status warn that the disks will be full: time to buy some.
const FullInDays = 3

// LowSpacePercent is how much of the safe space is used when the alert and the status warn. It leaves time to free
// space or to buy disks.
const LowSpacePercent = 85
