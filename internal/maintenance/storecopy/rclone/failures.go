package rclone

import (
	"context"
	"errors"
	"regexp"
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
	{objects.ErrBadName, regexp.MustCompile(`\b(KeyTooLong\w*|\w*InvalidObjectName|InvalidURI):|file name too long`)},
	{objects.ErrNotPermitted, regexp.MustCompile(`\b(AccessDenied|InvalidAccessKeyId|ExpiredToken):`)},
	{objects.ErrDamaged, regexp.MustCompile(`\bBadDigest:|corrupted on transfer`)},
	{objects.ErrUndecryptable, regexp.MustCompile(`failed to authenticate decrypted|not an encrypted file|` +
		`too short to be encrypted|truncated block header`)},
	{objects.ErrTryAgain, regexp.MustCompile(`\b(SlowDown|RequestTimeout):|(?i:status ?code): (429|50[234])\b|` +
		`connection (reset|refused)|i/o timeout`)},
	{errCutShort, regexp.MustCompile(`unexpected EOF`)},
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
