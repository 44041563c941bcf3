package rclone

import (
	"context"
	"errors"
	"regexp"
	"time"

	"eggsfs/internal/maintenance/storecopy/objects"
)

var errNoBucket = errors.New("the bucket does not exist")

// causes classifies rclone's messages, since its exit codes do not tell them apart.
var causes = []struct {
	cause   error
	message *regexp.Regexp
}{
	{objects.ErrArchived, regexp.MustCompile(`\b(InvalidObjectState|BlobArchived)\b|, restore first|in archive tier`)},
	{errNoBucket, regexp.MustCompile(`\bNoSuchBucket:`)},
	{objects.ErrBadName, regexp.MustCompile(`\b(KeyTooLong\w*|\w*InvalidObjectName|InvalidURI):|file name too long`)},
	{objects.ErrNotPermitted, regexp.MustCompile(`\b(AccessDenied|InvalidAccessKeyId|ExpiredToken):`)},
	{objects.ErrDamaged, regexp.MustCompile(`\bBadDigest:|corrupted on transfer|failed to authenticate decrypted`)},
	{objects.ErrTryAgain, regexp.MustCompile(`\b(SlowDown|RequestTimeout):|(?i:status ?code): (429|50[234])\b|` +
		`connection (reset|refused)|i/o timeout`)},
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
	// pipeTries is how often a piped transfer begins. rclone repeats other requests itself, but cannot rewind a pipe.
	pipeTries  = 3
	retryPause = 2 * time.Second
)

func retry(ctx context.Context, transfer func() error) error {
	for try := 1; ; try++ {
		err := transfer()
		if try == pipeTries || !errors.Is(err, objects.ErrTryAgain) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(retryPause):
		}
	}
}
