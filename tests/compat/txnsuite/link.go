package txnsuite

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
)

// Link stands between a client and the stores. It passes every request on, unless a test
// holds one or has cut the link.
type Link struct {
	tikv.Client

	mu        sync.Mutex
	cut       bool
	held      *Held
	leaders   map[uint64]string // region to the address that answered last
	sent      map[tikvrpc.CmdType]int
	prewrites Prewrites
	lastRead  Read
}

// A Read is a get, batch get or scan that a store has served.
type Read struct {
	Address string
	Stale   bool
}

// Prewrites counts the successful prewrites that asked for async commit or one phase, by their answers.
type Prewrites struct{ OnePhase, Async, FellBack int }

func (p *Prewrites) count(q *kvrpcpb.PrewriteRequest, a *kvrpcpb.PrewriteResponse) {
	switch {
	case len(a.Errors) > 0 || !q.TryOnePc && !q.UseAsyncCommit:
	case a.OnePcCommitTs != 0:
		p.OnePhase++
	case a.MinCommitTs != 0:
		p.Async++
	default:
		p.FellBack++
	}
}

// Held is requests of one kind that wait on a Link, or will.
type Held struct {
	kind    tikvrpc.CmdType
	after   int // requests of the kind that pass first
	reached chan struct{}
	reach   sync.Once
	goOn    chan struct{}
	release sync.Once
}

// Hold stops all requests of a kind, after some of the kind have passed. A request that the client must
// repeat, such as one that meets a split, does not count.
func (l *Link) Hold(kind tikvrpc.CmdType, after int) *Held {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = &Held{kind: kind, after: after, reached: make(chan struct{}), goOn: make(chan struct{})}
	return l.held
}

// Wait returns when the first request has come. It fails when the context ends first.
func (h *Held) Wait(ctx context.Context) error {
	select {
	case <-h.reached:
		return nil
	case <-ctx.Done():
		return errors.New("the client never sent " + h.kind.String())
	}
}

// Release lets the requests go on.
func (h *Held) Release() { h.release.Do(func() { close(h.goOn) }) }

// Cut ends the client as its death would: nothing that it sends from now on arrives. What
// it has sent stays. Held requests are lost.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = true
	if l.held != nil {
		l.held.Release()
	}
}

// Sent returns how many requests of a kind were answered.
func (l *Link) Sent(kind tikvrpc.CmdType) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sent[kind]
}

// Prewrites returns the counts so far.
func (l *Link) Prewrites() Prewrites {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.prewrites
}

// LastRead returns the read that was served last.
func (l *Link) LastRead() Read {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastRead
}

// Leader returns the address of the store that answered last for a region.
func (l *Link) Leader(region uint64) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leaders[region]
}

// SendRequest is the method that the client calls for every request.
func (l *Link) SendRequest(ctx context.Context, address string, req *tikvrpc.Request, timeout time.Duration) (*tikvrpc.Response, error) {
	held, passes := l.holds(req.Type)
	if held != nil && !passes {
		held.reach.Do(func() { close(held.reached) })
		<-held.goOn
	}
	if l.isCut() {
		return nil, context.Canceled // the client does not repeat a request that it cancelled itself
	}
	resp, err := l.Client.SendRequest(ctx, address, req, timeout)
	if served(resp, err) {
		l.note(address, req, resp)
	} else if passes {
		l.mu.Lock()
		held.after++
		l.mu.Unlock()
	}
	return resp, err
}

func served(resp *tikvrpc.Response, err error) bool {
	if err != nil {
		return false
	}
	regionErr, err := resp.GetRegionError()
	return err == nil && regionErr == nil
}

func (l *Link) isCut() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.cut
}

// holds returns the hold for a kind of request, or nil, and whether this one is among those that pass first.
func (l *Link) holds(kind tikvrpc.CmdType) (_ *Held, passes bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	held := l.held
	if held == nil || held.kind != kind {
		return nil, false
	}
	if passes = held.after > 0; passes {
		held.after--
	}
	return held, passes
}

func (l *Link) note(address string, req *tikvrpc.Request, resp *tikvrpc.Response) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sent == nil {
		l.sent = map[tikvrpc.CmdType]int{}
	}
	l.sent[req.Type]++
	if a, ok := resp.Resp.(*kvrpcpb.PrewriteResponse); ok {
		l.prewrites.count(req.Prewrite(), a)
	}
	if req.Type == tikvrpc.CmdGet || req.Type == tikvrpc.CmdBatchGet || req.Type == tikvrpc.CmdScan {
		l.lastRead = Read{address, req.StaleRead}
	}
	if req.RegionId != 0 {
		l.leaders[req.RegionId] = address
	}
}
