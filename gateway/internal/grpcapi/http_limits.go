package grpcapi

import (
	"net/http"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

// maxUnknownRequests limits the requests of a connection that has no share of an application. No other
// limit counts them, and each keeps a goroutine until the client has read its response. Further
// requests wait.
const maxUnknownRequests = 32

// serveHTTP2 serves one of the many requests that a connection of HTTP/2 can have.
func (h mixedHandler) serveHTTP2(w http.ResponseWriter, r *http.Request, conn *concealed, isCall bool) {
	ctx, all := r.Context(), h.o.Connections
	if all.AwaitSlot(ctx, conn.unknown, all.Identified(ctx)) {
		defer conn.unknown.Release()
	} else if !all.HasShare(ctx) {
		panic(http.ErrAbortHandler) // it resets the stream, for which flow control does not wait
	}

	s := &resettable{control: http.NewResponseController(w), conn: conn}
	defer s.finish()
	r = r.WithContext(core.WithInterrupt(ctx, func() { go s.reset() }))
	if isCall {
		serveCall(w, r, conn, h.o)
		return
	}
	h.web.ServeHTTP(w, r)

	// net/http would otherwise wait for the client after the request has ceased to count.
	if !all.HasShare(ctx) {
		_ = s.control.Flush() // or the client has gone
	}
}

// resettable is a request whose memory may be taken back. Its connection may be a proxy's, and carry
// the requests of other applications too.
type resettable struct {
	control *http.ResponseController
	conn    *concealed

	mu       sync.Mutex
	finished bool // the response belongs to net/http again
	closing  *time.Timer
}

func (s *resettable) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !s.finished && s.closing == nil {
		s.closing = time.AfterFunc(resetTime, func() { _ = s.conn.Close() }) // it may be closed already
		_ = s.control.SetWriteDeadline(time.Unix(1, 0))                      // HTTP/2 supports it
	}
}

func (s *resettable) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.finished = true
	if s.closing != nil {
		s.closing.Stop()
	}
}
