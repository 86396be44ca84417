package splitter

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// sizeCheck requests a scan of a region.
type sizeCheck struct {
	region *metapb.Region
	policy worker.SplitPolicy
	mark   uint64 // of the scheduler's command; 0 without one
}

// SurveyBytes limits the bytes per second that scans of regions of unknown size read. After
// a restart all sizes are unknown.
const SurveyBytes = 64 << 20

// OfferCheck queues a scan of a region. If the queue is full, the peer gets an empty result.
func (sp *Splitter) OfferCheck(t *peer.CheckSplit) {
	queue := sp.checks
	if t.Survey {
		queue = sp.surveys
	}
	if !queue.Offer(sizeCheck{region: t.Region, policy: worker.SplitWhenTooLarge}) {
		sp.sendSize(t.Region, peer.Measured{})
	}
}

// check scans a region that may be too large.
func (sp *Splitter) check(ctx context.Context, c sizeCheck) { sp.measure(ctx, c) }

// survey scans a region of unknown size, and then pauses to keep to SurveyBytes.
func (sp *Splitter) survey(ctx context.Context, c sizeCheck) {
	_ = sp.options.Pacer.Wait(ctx, int(sp.measure(ctx, c))) // fails only when the store stops
}

// measure scans a region, sends the size to its peer, and queues a split if it found split
// keys. It returns the bytes read.
func (sp *Splitter) measure(ctx context.Context, c sizeCheck) (scanned uint64) {
	began := sp.options.Now()
	view := sp.options.Engine.Snapshot()
	defer view.Close()
	m, err := worker.Measure(sp.yielding(ctx), view, c.region, sp.options.Limits, c.policy, sp.options.AlignSplitKey)
	if err != nil {
		if ctx.Err() == nil && !sp.options.Suspect(c.region.Id, err) {
			sp.options.Logger.Error("region could not be measured", "region", c.region.Id, "err", err)
		}
		sp.sendSize(c.region, peer.Measured{})
		return 0
	}
	sp.options.Scans.Observe((sp.options.Now() - began).Seconds())
	result := peer.Measured{Cut: len(m.SplitKeys) > 0}
	if !m.Partial {
		result.Size, result.HeavyKeys = peer.Size{Bytes: max(1, m.Bytes), Keys: m.Keys}, m.HeavyKeys
	}
	sp.sendSize(c.region, result)
	switch {
	case result.Cut:
		sp.splits.Offer(splitTask{region: c.region, keys: m.SplitKeys, shared: true, why: "size", mark: c.mark})
	case c.policy == worker.SplitInHalf:
		sp.options.Reject(c.region.Id, c.mark, &region.Refused{Region: c.region.Id, Why: "it has too few keys to split", Final: true})
	}
	return m.Bytes
}

// yielding returns the IterOptions.Stop of a scan in the background: it ends the scan with ctx, and
// pauses it while writes are under way.
func (sp *Splitter) yielding(ctx context.Context) func() error {
	var duty engine.Duty
	return func() error {
		if sp.options.Yield() {
			duty.Step(2)
		}
		return ctx.Err()
	}
}

func (sp *Splitter) sendSize(r *metapb.Region, result peer.Measured) {
	result.Version = region.EpochOf(r).Version
	sp.options.Tell(r.Id, result)
}
