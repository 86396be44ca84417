package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// A rejection is an error that only HTTP has.
type rejection core.Failure

func (r rejection) Error() string { return r.Message }

func reject(status int, code, format string, args ...any) error {
	return rejection{HTTP: status, Code: code, Message: fmt.Sprintf(format, args...)}
}

func describe(err error) core.Failure {
	if r, ok := errors.AsType[rejection](err); ok {
		return core.Failure(r)
	}
	return core.Describe(err)
}

// fail sends an error as the response, or as the last event of a watch.
func (x *exchange) fail(f core.Failure) {
	members := func(e *encoder) {
		e.text("code", f.Code)
		e.text("error", strings.ToValidUTF8(f.Message, "?"))
	}
	if x.streaming {
		_ = x.writeEvent("error", "", members) // or the client has gone
		x.setWriteDeadline(x.deadline())       // for the end of the stream
		return
	}
	h := x.w.Header()
	h.Set(errcode.Header, f.Code)
	if f.HTTP == http.StatusServiceUnavailable {
		h.Set("Retry-After", "1")
	}
	if f.HTTP == http.StatusUnauthorized {
		Challenge(h, x.r)
	}
	if x.unread && x.r.ProtoMajor == 1 {
		h.Set("Connection", "close") // or net/http would wait for the body before it responds
		defer x.discardBody()
	} else if x.unread {
		DrainHTTP2(x.w, x.r)
	}
	var body bytes.Buffer
	_ = encode(&body, members) // a buffer does not fail
	x.respond(f.HTTP, jsonType, body.Bytes())
}
