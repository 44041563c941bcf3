package wire

import "time"

// Times of registrations.
const (
	// HeartbeatInterval is how often a client with registrations sends a heartbeat: three may be lost before
	// RegistrationTrust ends.
	HeartbeatInterval = 5 * time.Second
	// RegistrationTrust is how long a client relies on a registration after it sent the request that confirmed it.
	RegistrationTrust = 20 * time.Second
	// RegistrationOverdue is how long a leader waits for a heartbeat, or for the answer to a recall, before it may
	// evict. The margin above RegistrationTrust covers clock drift. A longer time makes others wait longer for a dead
	// client; a shorter one evicts clients that only stall.
	RegistrationOverdue = 30 * time.Second
)

// Limits of registrations. A request that exceeds one fails with Kind TooLarge.
const (
	// MaxRegistrations is how many registrations a client may have in one shard, before
	// ManyRegistrationsVersion. See RegistrationLimit.
	MaxRegistrations = 1024
	// MaxRegisteredNames is how many names a registration may have reserved, being written and locked, together. One
	// entry deletes them all when it ends.
	MaxRegisteredNames = 4096
	// MaxLockRanges is how many ranges a client may have locked in one file. Each change rewrites them all.
	MaxLockRanges = 1024
)

// RegistrationLimit returns how many registrations a client may have in one shard, under a protocol version. All
// directories of a home may be in one shard. The leader reads each registration once a second, the reply to a heartbeat
// lists them all in about 15 bytes each, and an operator's eviction ends them all in one entry.
func RegistrationLimit(version uint32) int {
	if version < ManyRegistrationsVersion {
		return MaxRegistrations
	}
	return 16384
}
