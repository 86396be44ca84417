package httpapi

import (
	"errors"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// A bodyKind says what a route's body may cost.
type bodyKind struct {
	name   string
	limit  int64
	copies int64 // that are in memory at once
}

var (
	valueBody = bodyKind{"the value", core.MaxValue, 1}
	jsonBody  = bodyKind{"the JSON", 16 << 20, 2} // core.MaxRequest, with room for base64 and escapes
)

// A body of unknown length that exceeds smallBody reserves memory for the limit. Requests that took
// their memory step by step could all wait for each other.
const smallBody = 16 << 10

func (k bodyKind) tooLarge() error {
	return core.TooLarge("%s is larger than %d MiB: split it into several requests", k.name, k.limit>>20)
}

// admitBody admits the request and returns its whole body. A client that has sent
// "Expect: 100-continue" is asked for the body only when there is memory for it.
func (x *exchange) admitBody(kind bodyKind) ([]byte, error) {
	size := x.r.ContentLength
	if size > kind.limit {
		return nil, kind.tooLarge()
	}
	if err := x.admit(max(size, 0) * kind.copies); err != nil {
		return nil, err
	}
	if size < 0 {
		size = smallBody
	}
	body := make([]byte, 0, size+1) // with room to find the end
	x.call.AwaitClient()
	defer x.call.ResumeWork()
	for x.unread {
		if len(body) == cap(body) {
			if size == smallBody {
				if err := x.call.Grow(x.r.Context(), kind.limit*kind.copies); err != nil {
					return nil, err
				}
				x.call.AwaitClient()
			}
			size = min(2*size, kind.limit)
			body = append(make([]byte, 0, size+1), body...)
		}
		n, err := x.readPiece(body[len(body):min(cap(body), len(body)+pieceSize)])
		if err != nil {
			return nil, err
		}
		if body = body[:len(body)+n]; int64(len(body)) > kind.limit {
			return nil, kind.tooLarge()
		}
	}
	return body, nil
}

// admitEmpty admits a request that must not have a body.
func (x *exchange) admitEmpty() error {
	if err := x.refuseBody(); err != nil {
		return err
	}
	return x.admit(0)
}

func (x *exchange) refuseBody() error {
	if !x.unread {
		return nil
	}
	if n, err := x.readPiece(make([]byte, 1)); n == 0 {
		return err
	}
	return core.Invalid("%s %s takes no body: put the parameters into the URL", x.r.Method, routePath(x.r))
}

// readPiece fills p, unless the body ends first. io.ReadFull would not tell that end from a
// truncated body.
func (x *exchange) readPiece(p []byte) (filled int, err error) {
	x.setReadDeadline(x.deadline())
	for filled < len(p) && err == nil {
		var n int
		n, err = x.r.Body.Read(p[filled:])
		filled += n
	}
	switch {
	case errors.Is(err, io.EOF):
		x.unread = false
	case errors.Is(err, os.ErrDeadlineExceeded):
		return 0, reject(http.StatusRequestTimeout, errcode.Timeout, "the body arrived too slowly, and nothing was written: send the request again")
	case err != nil:
		return 0, core.Invalid("the body is incomplete, and nothing was written: %v", err)
	}
	x.setReadDeadline(time.Time{})
	return filled, nil
}

// discardBody reads the rest of a rejected request. Many clients read the response only after they
// have sent everything, and would otherwise report a broken connection instead of the error.
func (x *exchange) discardBody() {
	x.setReadDeadline(x.deadline())
	if http.NewResponseController(x.w).Flush() == nil {
		_, _ = io.CopyN(io.Discard, x.r.Body, 4*jsonBody.limit) // the connection is closed in any case
	}
}

// drainTime is how long the error of an HTTP/2 request waits for the rest of the body.
const drainTime = 3 * time.Second

// DrainHTTP2 discards the rest of an HTTP/2 request's body, and must precede the response. If the
// body has not ended by the end of the response, the server resets the stream, and clients such as
// curl then drop the response. The body cannot be read after the response, as in HTTP/1.1: no limit
// counts what has been received of it, which would stay in memory while the client does not read.
func DrainHTTP2(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength != 0 {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(drainTime)) // or the read fails too
		_, _ = io.CopyN(io.Discard, r.Body, 4*jsonBody.limit)                        // the request has failed anyway
	}
	_ = r.Body.Close() // it cannot fail
}
