package phase

import (
	"context"
	"sync"
	"time"
)

// Phase is what a request does or waits for.
type Phase uint8

// The phases, in the order in which a request usually passes them.
const (
	Memory    Phase = iota // waits for the memory of other requests
	Receive                // its frame arrives and is decoded
	Worker                 // could continue, and waits for a goroutine or a core
	Scheduler              // waits for a response of the scheduler
	Latch                  // waits for another request's write of the same keys
	Lock                   // waits for another transaction's lock
	ReadIndex              // waits until Raft permits a read
	Execute                // reads the engine and computes
	Throttle               // is held back until the engine has caught up with its compactions
	Raft                   // is proposed, and not committed yet
	Apply                  // waits until committed entries are in the engine
	Send                   // waits for the client to read earlier responses
	count
)

// Names are the names of the phases that users see.
var Names = [count]string{
	Memory: "memory", Receive: "receive", Worker: "worker", Scheduler: "scheduler", Latch: "latch", Lock: "lock",
	ReadIndex: "read-index", Execute: "execute", Throttle: "throttle", Raft: "raft", Apply: "apply", Send: "send",
}

// Times holds the time spent in each phase.
type Times [count]time.Duration

var origin = time.Now()

// now reads only the monotonic clock, which costs half as much as time.Now.
func now() time.Duration { return time.Since(origin) }

// Arrival holds the phases before a worker takes a request. The requests of a frame share it.
type Arrival struct{ began, admitted, received time.Duration }

// Arrive returns the arrival of a request that begins now.
func Arrive() Arrival {
	t := now()
	return Arrival{t, t, t}
}

// Admitted ends the phase Memory. A request that has not waited need not call it.
func (a *Arrival) Admitted() {
	a.admitted = now()
	a.received = a.admitted
}

// Received ends the phase Receive.
func (a *Arrival) Received() { a.received = now() }

// Elapsed returns the time since the request began.
func (a *Arrival) Elapsed() time.Duration { return now() - a.began }

// Trace follows one request, or a group that is served together. It is a context, so that it can
// be part of a struct that the request allocates anyway. The raftstore may keep it after the request
// has timed out, so that struct must drop the request when it ends.
//
// Its methods may be called from any goroutine: a write still passes its phases after its caller
// has given up. Enter and Resume do nothing on a nil Trace.
type Trace struct {
	context.Context

	mu      sync.Mutex
	current Phase
	since   time.Duration // when current began
	spent   Times         // before since
}

type key struct{}

// From returns the trace of a context, or nil.
func From(ctx context.Context) *Trace {
	t, _ := ctx.Value(key{}).(*Trace)
	return t
}

// Value implements context.Context.
func (t *Trace) Value(k any) any {
	if k == (key{}) {
		return t
	}
	return t.Context.Value(k)
}

// Begin starts the phase Execute of a request that has waited for a worker since its arrival. It
// discards earlier times, so one Trace can serve requests in turn.
func (t *Trace) Begin(a *Arrival) {
	t.mu.Lock()
	t.current, t.since = Execute, now()
	t.spent = Times{Memory: a.admitted - a.began, Receive: a.received - a.admitted, Worker: t.since - a.received}
	t.mu.Unlock()
}

// Waited moves time from the phase Worker to p. It is for a wait that several requests have shared
// before Begin.
func (t *Trace) Waited(p Phase, d time.Duration) {
	t.mu.Lock()
	t.spent[Worker] -= d
	t.spent[p] += d
	t.mu.Unlock()
}

// Enter ends the current phase and starts p. It returns t.
func (t *Trace) Enter(p Phase) *Trace {
	if t != nil {
		t.mu.Lock()
		t.advance()
		t.current = p
		t.mu.Unlock()
	}
	return t
}

// Resume returns to the phase Execute after a wait.
func (t *Trace) Resume() { t.Enter(Execute) }

// Read returns the times until now, and their sum.
func (t *Trace) Read() (spent Times, total time.Duration) {
	t.mu.Lock()
	t.advance()
	spent = t.spent
	t.mu.Unlock()
	for _, d := range spent {
		total += d
	}
	return spent, total
}

// advance adds the time until now to the current phase. REQUIRES: t.mu.
func (t *Trace) advance() {
	at := now()
	t.spent[t.current] += at - t.since
	t.since = at
}
