package httpd

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/valyala/fasthttp"
	"github.com/versity/versitygw/s3api/utils"
	"github.com/versity/versitygw/s3err"
)

// drainTime is how long the rest of a body is read and discarded after its request was handled. A connection that is
// closed with unread bytes is reset, and the client may lose the response.
const drainTime = time.Second

// errTimeout is S3's error for a stalled upload. Clients retry it.
var errTimeout = s3err.APIError{
	Code: "RequestTimeout", HTTPStatusCode: http.StatusBadRequest,
	Description: "The client sent nothing within the timeout.",
}

// body is the body of a request. It remembers its end: a chunked stream would read on into the next request.
type body struct {
	ctx    *fasthttp.RequestCtx
	stream io.Reader // nil until the first read
	ended  bool
	failed error // what follows cannot be told from the next request
}

func (b *body) Read(p []byte) (int, error) {
	if b.ended {
		return 0, io.EOF
	}
	if b.failed != nil {
		return 0, b.failed
	}
	if b.stream == nil {
		b.stream = streamOf(b.ctx)
	}
	n, err := b.stream.Read(p)
	b.ended = errors.Is(err, io.EOF)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = errTimeout
	}
	if !b.ended {
		b.failed = err
	}
	return n, err
}

// streamOf returns versitygw's wrapper of a request's stream, if it has one. versitygw drains the stream unless the
// wrapper has seen its end, and would wait for a further chunk.
func streamOf(ctx *fasthttp.RequestCtx) io.Reader {
	if tracked, ok := ctx.UserValue(string(utils.ContextKeyBodyStream)).(io.Reader); ok {
		return tracked
	}
	return ctx.RequestBodyStream()
}

// drain reads what the handler has left of the body, or else has the connection closed after the response. Even a
// successful upload leaves the last HTTP chunk, which follows the trailer of the aws-chunked encoding.
func (b *body) drain() {
	ctx := b.ctx
	if b.ended || ctx.RequestBodyStream() == nil { // nil: the handler has read it into memory
		return
	}
	err := ctx.Conn().SetReadDeadline(time.Now().Add(drainTime))
	if err == nil {
		_, err = io.Copy(io.Discard, b)
	}
	if err != nil {
		ctx.SetConnectionClose()
	}
}
