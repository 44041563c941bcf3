package eggs

import "time"

// ObjectLock protects one version of a name from being destroyed or renamed, as S3's object lock does. The zero value
// protects nothing.
type ObjectLock struct {
	Until      Time // end of the retention period; 0: there is none
	Compliance bool // the period can only be extended. Otherwise it is in governance mode, and can be bypassed
	LegalHold  bool // protects until it is released, whatever the period
}

// Protects reports whether the lock is in force at a time.
func (l ObjectLock) Protects(now Time) bool { return l.LegalHold || l.Until > now }

// Bypassed returns what is left of the lock for someone who may bypass governance mode.
func (l ObjectLock) Bypassed() ObjectLock {
	if !l.Compliance {
		l.Until = 0
	}
	return l
}

// Weakens reports whether replacing the lock old by l at a time would give up any of its protection.
func (l ObjectLock) Weakens(old ObjectLock, now Time) bool {
	return old.LegalHold && !l.LegalHold || old.Until > now && (l.Until < old.Until || old.Compliance && !l.Compliance)
}

// String describes the lock for an error message.
func (l ObjectLock) String() string {
	if l.LegalHold {
		return "a legal hold"
	}
	return "an object lock until " + l.Until.Std().UTC().Format(time.RFC3339)
}

// RetentionEnded is part of the message of the error, of Kind Invalid, for a new lock that would protect nothing.
const RetentionEnded = "the retention period has ended"
