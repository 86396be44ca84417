package gc

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
)

const (
	// readsPerDelete is how many rows are read at the cost of deleting one on all replicas.
	readsPerDelete = 10

	// writesPerSecond sets the size of a write: each waits for a round of Raft, so a higher rate
	// needs larger ones. Their size bounds how long a client waits for a latch.
	writesPerSecond       = 40
	leastBatch, mostBatch = 16, 4096

	// The rate doubles, up to mostBoost times the setting, whenever a pass has run for another
	// patience and new garbage has appeared meanwhile: it then comes faster than it goes. The rate
	// halves after a pass that was shorter than patience.
	patience  = 2 * time.Minute
	mostBoost = 16
)

// pace limits the rows of all sweeps together, and follows the backlog.
type pace struct {
	pacer *env.Pacer // counts rows read
	boost int
	most  int // rows of a write
	rate  int // rows deleted per second, with the boost; 0 means no limit

	since time.Time // when the pass began or the boost last grew
	point uint64    // at that time
	late  bool      // the boost has grown in this pass, or would have
}

func newPace(e env.Env) *pace { return &pace{pacer: env.NewPacer(e, 0), boost: 1, most: mostBatch} }

// begin starts a pass.
func (p *pace) begin(now time.Time, point uint64) { p.since, p.point, p.late = now, point, false }

// polled takes the newest point during a pass. grown reports whether there is new garbage since
// an earlier point.
func (p *pace) polled(now time.Time, point uint64, grown func(since uint64) bool) {
	if now.Sub(p.since) >= patience && grown(p.point) {
		p.boost = min(2*p.boost, mostBoost)
		p.since, p.point, p.late = now, point, true
	}
}

// end ends a pass.
func (p *pace) end(now time.Time) {
	if !p.late && now.Sub(p.since) < patience {
		p.boost = max(p.boost/2, 1)
	}
}

// follow applies the boost to the present setting.
func (p *pace) follow(setting int) {
	if rate := setting * p.boost; rate != p.rate {
		p.rate = rate
		p.pacer.SetRate(int64(rate) * readsPerDelete)
	}
}

func (p *pace) batch() int {
	if p.rate == 0 {
		return p.most
	}
	return min(max(p.rate/writesPerSecond, leastBatch), p.most)
}

// shrink halves the writes after one did not fit a log entry.
func (p *pace) shrink() { p.most = max(p.batch()/2, 1) }

func (p *pace) wait(ctx context.Context, read, deleting int) error {
	return p.pacer.Wait(ctx, read+deleting*readsPerDelete)
}
