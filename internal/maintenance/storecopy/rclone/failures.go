package rclone

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"eggsfs/internal/backoff"
	"eggsfs/internal/maintenance/storecopy/objects"
)

var (
	errNoBucket = errors.New("the bucket does not exist")
	errCutShort = errors.New("the transfer ended early")
)

// causes classifies rclone's messages, since its exit codes do not tell them apart.
var causes = []struct {
	cause   error
	message *regexp.Regexp
}{
	{objects.ErrArchived, regexp.MustCompile(`\b(InvalidObjectState|BlobArchived)\b|, restore first|in archive tier`)},
	{errNoBucket, regexp.MustCompile(`\bNoSuchBucket:`)},
	{objects.ErrBadName, regexp.MustCompile(`\b(KeyTooLong\w*|\w*InvalidObjectName|InvalidURI|XMinioParentIsObject|` +
		`XMinioObjectExistsAsDirectory):|(?i:status ?code): 414\b|file name too long|: (is|not) a directory|` +
		`invalid or incomplete multibyte`)},
	{objects.ErrNotPermitted, regexp.MustCompile(`\b(AccessDenied|InvalidAccessKeyId|ExpiredToken):`)},
	{objects.ErrDamaged, regexp.MustCompile(`\bBadDigest:|corrupted on transfer`)},
	{objects.ErrUndecryptable, regexp.MustCompile(`failed to authenticate decrypted|not an encrypted file|` +
		`too short to be encrypted|truncated block header`)},
	{objects.ErrTryAgain, regexp.MustCompile(`\b(SlowDown|RequestTimeout):|(?i:status ?code): (429|50[234])\b|` +
		`connection (reset|refused)|i/o timeout`)},
	{errCutShort, regexp.MustCompile(`unexpected EOF`)},
	{objects.ErrPassing, regexp.MustCompile(`(?i:status ?code): (5\d\d|40[13789])\b|\b(IncompleteBody|InvalidToken):|` +
		`\b(EOF|timeout)\b|broken pipe|no such host|input/output error|no space left`)},
}

// timedOut matches the message for a request that the store has never answered, however often rclone has sent it.
var timedOut = regexp.MustCompile(`i/o timeout|timeout awaiting`)

// badNames is the error for the objects whose names the store has refused. It matches objects.BadName for each.
type badNames struct {
	dir   string          // of the destination
	names map[string]bool // as rclone's log has them: with U+FFFD for each byte that is not UTF-8
}

func (badNames) Error() string { return objects.ErrBadName.Error() }

func (b badNames) Is(target error) bool {
	key, ok := target.(objects.BadName)
	name, inDir := strings.CutPrefix(string(key), b.dir)
	return ok && inDir && b.names[string([]rune(name))]
}

// allOf has the message of its first error, and the causes of all.
type allOf []error

func (all allOf) Error() string { return all[0].Error() }
func (all allOf) Unwrap() error { return all[0] }

func (all allOf) Is(target error) bool {
	return slices.ContainsFunc(all[1:], func(err error) bool { return errors.Is(err, target) })
}

// combine returns nil if no call has failed.
func combine(all ...error) error {
	all = slices.DeleteFunc(all, func(err error) bool { return err == nil })
	if len(all) == 0 {
		return nil
	}
	return allOf(all)
}

// classify returns the cause that a message names, or nil.
func classify(message string) error {
	for _, c := range causes {
		if c.message.MatchString(message) {
			return c.cause
		}
	}
	return nil
}

const (
	// pipeTries is how often a piped transfer begins at one offset. rclone repeats other requests itself.
	pipeTries  = 3
	retryPause = 2 * time.Second
)

func retry(ctx context.Context, transfer func() error) error {
	for try := 1; ; try++ {
		err := transfer()
		temporary := errors.Is(err, objects.ErrTryAgain) || errors.Is(err, errCutShort)
		if try == pipeTries || !temporary {
			return err
		}
		if !backoff.Sleep(ctx, retryPause) {
			return err
		}
	}
}
