package main

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strconv"

	"github.com/gofiber/fiber/v3"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

const (
	// signedPayload is the x-amz-content-sha256 of a body in signed chunks.
	signedPayload = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	// signedTrailer replaces signedPayload if the body ends with a checksum.
	signedTrailer = signedPayload + "-TRAILER"
	// afterChecksum follows the value of that checksum.
	afterChecksum = "\r\nx-amz-trailer-signature:"
	// maxTrailer is how many bytes are read after the last chunk. A trailer with a SHA-512 has about 200.
	maxTrailer = 1024
)

// normalizeTrailer is a middleware that puts a signedChunks between a body in signed chunks and versitygw.
func normalizeTrailer(ctx fiber.Ctx) error {
	body, ok := utils.ContextKeyBodyReader.Get(ctx).(io.Reader)
	if kind := ctx.Get("X-Amz-Content-Sha256"); ok && (kind == signedPayload || kind == signedTrailer) {
		utils.ContextKeyBodyReader.Set(ctx, &signedChunks{from: bufio.NewReader(body)})
	}
	return ctx.Next()
}

// signedChunks passes on a body in signed chunks, without the newline that S3 allows after the checksum: versitygw
// would take it for a part of the value. It verifies neither signatures nor the checksum.
//
// It returns io.EOF only together with the last bytes of the final, empty chunk and its trailer. If the end arrives
// alone, or directly after the data, versitygw accepts the body without the last signatures and the checksum.
type signedChunks struct {
	from    *bufio.Reader
	framing []byte // the rest of a chunk's header, and of the trailer if it is the last chunk
	data    int64  // bytes of the chunk that follow framing, with the line end
	last    bool
}

// Read implements io.Reader.
func (c *signedChunks) Read(p []byte) (int, error) {
	if len(c.framing) == 0 && c.data == 0 && !c.last {
		if err := c.nextChunk(); err != nil {
			return 0, incomplete(err)
		}
	}
	if len(c.framing) == 0 && !c.last {
		n, err := c.from.Read(p[:min(int64(len(p)), c.data)])
		c.data -= int64(n)
		return n, incomplete(err)
	}
	n := copy(p, c.framing)
	c.framing = c.framing[n:]
	if c.last && len(c.framing) == 0 {
		return n, io.EOF
	}
	return n, nil
}

// nextChunk reads the header of a chunk, and the trailer after the last one.
func (c *signedChunks) nextChunk() error {
	header, err := c.from.ReadSlice('\n')
	if err != nil {
		return err
	}
	digits, _, _ := bytes.Cut(header, []byte(";"))
	size, err := strconv.ParseUint(string(digits), 16, 62)
	if err != nil {
		return err
	}
	if size > 0 {
		c.framing, c.data = header, int64(size)+int64(len("\r\n"))
		return nil
	}
	header = bytes.Clone(header) // the next read overwrites it
	trailer, err := io.ReadAll(io.LimitReader(c.from, maxTrailer))
	if err != nil {
		return err
	}
	c.framing = append(header, bytes.Replace(trailer, []byte("\n"+afterChecksum), []byte(afterChecksum), 1)...)
	c.last = true
	return nil
}

// incomplete returns the S3 error for a body that could not be read to its end, or nil if err is nil.
func incomplete(err error) error {
	if _, isS3 := errors.AsType[s3err.S3Error](err); err == nil || isS3 {
		return err
	}
	return s3err.GetAPIError(s3err.ErrIncompleteBody)
}
