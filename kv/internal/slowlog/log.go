package slowlog

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/security/guard"
)

// Log holds the last inspectpb.Kept slow requests. The zero value records nothing until
// SetThreshold is called. Its methods may be called from any goroutine.
type Log struct {
	threshold atomic.Int64

	mu    sync.Mutex
	run   uint64 // 0 until the first read
	count uint64
	ring  [inspectpb.Kept][]byte // request number n is at n % Kept
}

// SetThreshold sets the time above which a request is slow. 0 means that none is.
func (l *Log) SetThreshold(d time.Duration) { l.threshold.Store(int64(d)) }

// Slow is a trace that has exceeded the threshold.
type Slow struct {
	log     *Log
	request inspectpb.SlowRequest
}

// End ends a trace, which may be nil. It returns nil unless the trace was slow. The caller then
// adds each of its requests.
func (l *Log) End(t *phase.Trace) *Slow {
	threshold := time.Duration(l.threshold.Load())
	if t == nil || threshold == 0 {
		return nil
	}
	spent, total := t.Read()
	if total <= threshold {
		return nil
	}
	s := &Slow{log: l}
	s.request.UnixNanos = time.Now().UnixNano()
	s.request.Address, s.request.Certificate = client(t)
	s.request.PhaseNanos = make([]int64, len(spent))
	for p, d := range spent {
		s.request.PhaseNanos[p] = int64(d)
	}
	return s
}

// Add records a request. failure is the kind of its error, or empty. It must not be the error's
// text, which may contain a key.
func (s *Slow) Add(method string, region uint64, failure string) {
	s.request.Method, s.request.RegionId, s.request.Error = method, region, failure
	encoded, _ := proto.Marshal(&s.request) // fails only for invalid UTF-8, which client removes
	l := s.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ring[l.count%inspectpb.Kept] = encoded
	l.count++
}

// maxName bounds the bytes of a client's address and of its certificate's name.
const maxName = 128

func client(ctx context.Context) (address, certificate string) {
	if caller, ok := peer.FromContext(ctx); ok && caller.Addr != nil {
		address = caller.Addr.String()
	}
	certificate, _ = guard.Identity(ctx)
	clean := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxName)], "\uFFFD") }
	return clean(address), clean(certificate)
}

// After returns the requests that were added after a cursor. If the cursor is nil or from before
// a restart, it returns all.
func (l *Log) After(c *inspectpb.Cursor) *inspectpb.SlowRequestsResponse {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run == 0 {
		l.run = rand.Uint64() | 1
	}
	first := l.count - min(l.count, inspectpb.Kept)
	if c.GetRun() == l.run {
		first = max(first, c.GetCount())
	}
	r := &inspectpb.SlowRequestsResponse{
		Cursor: &inspectpb.Cursor{Run: l.run, Count: l.count}, ThresholdNanos: l.threshold.Load(), Phases: phase.Names[:],
	}
	for n := first; n < l.count; n++ {
		r.Requests = append(r.Requests, l.ring[n%inspectpb.Kept])
	}
	return r
}
