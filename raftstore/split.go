package raftstore

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// splitter decides where to split the regions that this store leads, and proposes the splits: by
// size, by load, or on the scheduler's command. peer/split.go describes the protocol.
type splitter struct {
	store   *Store
	checks  *loop.Worker[sizeCheck] // regions that may be too large
	surveys *loop.Worker[sizeCheck] // regions of unknown or outdated size; rate limited
	splits  *loop.Worker[splitTask]
	pacer   *env.Pacer // of surveys
}

func newSplitter(s *Store) *splitter {
	sp := &splitter{store: s, pacer: s.newPacer(surveyBytes)}
	sp.checks = loop.NewWorker(queuedChecks, sp.check)
	sp.surveys = loop.NewWorker(queuedChecks, sp.survey)
	sp.splits = loop.NewWorker(queuedSplits, sp.split)
	return sp
}

// splitTask requests the split of a region at keys.
type splitTask struct {
	region *metapb.Region // as of the moment when the keys were found
	keys   [][]byte
	shared bool   // the parts will be about equally large
	why    string // for the log
	mark   uint64 // of the scheduler's command; 0 without one
}

// sizeCheck requests a scan of a region.
type sizeCheck struct {
	region *metapb.Region
	policy worker.SplitPolicy
	mark   uint64 // of the scheduler's command; 0 without one
}

// The limits of the queues. The sender of a dropped request repeats it.
const (
	queuedChecks = 1 << 16 // room for every region of a large store
	queuedSplits = 1 << 10
)

// splitTimeout bounds the request for ids.
const splitTimeout = 3 * time.Second

// surveyBytes limits the bytes per second that scans of regions of unknown size read. After
// a restart all sizes are unknown.
const surveyBytes = 64 << 20

// offerCheck queues a scan of a region. If the queue is full, the peer gets an empty result.
func (sp *splitter) offerCheck(t *peer.CheckSplit) {
	queue := sp.checks
	if t.Survey {
		queue = sp.surveys
	}
	if !queue.Offer(sizeCheck{region: t.Region, policy: worker.SplitWhenTooLarge}) {
		sp.sendSize(t.Region, peer.Measured{})
	}
}

// check scans a region that may be too large.
func (sp *splitter) check(ctx context.Context, c sizeCheck) { sp.measure(ctx, c) }

// survey scans a region of unknown size, and then pauses to keep to surveyBytes.
func (sp *splitter) survey(ctx context.Context, c sizeCheck) {
	_ = sp.pacer.Wait(ctx, int(sp.measure(ctx, c))) // fails only when the store stops
}

// measure scans a region, sends the size to its peer, and queues a split if it found split
// keys. It returns the bytes read.
func (sp *splitter) measure(ctx context.Context, c sizeCheck) (scanned uint64) {
	began := sp.store.now()
	view := sp.store.options.Engine.Snapshot()
	defer view.Close()
	m, err := worker.Measure(sp.yielding(ctx), view, c.region, sp.store.config.splitLimits(), c.policy, sp.store.options.AlignSplitKey)
	if err != nil {
		if ctx.Err() == nil && !sp.store.consistency.suspect(c.region.Id, err) {
			sp.store.logger.Error("region could not be measured", "region", c.region.Id, "err", err)
		}
		sp.sendSize(c.region, peer.Measured{})
		return 0
	}
	sp.store.metrics.checks.Observe((sp.store.now() - began).Seconds())
	result := peer.Measured{Cut: len(m.SplitKeys) > 0}
	if !m.Partial {
		result.Size, result.HeavyKeys = peer.Size{Bytes: max(1, m.Bytes), Keys: m.Keys}, m.HeavyKeys
	}
	sp.sendSize(c.region, result)
	switch {
	case result.Cut:
		sp.splits.Offer(splitTask{region: c.region, keys: m.SplitKeys, shared: true, why: "size", mark: c.mark})
	case c.policy == worker.SplitInHalf:
		sp.store.reportRejection(c.region.Id, c.mark, &region.Refused{Region: c.region.Id, Why: "it has too few keys to split", Final: true})
	}
	return m.Bytes
}

// yielding returns the IterOptions.Stop of a scan in the background: it ends the scan with ctx, and
// pauses it while writes are under way.
func (sp *splitter) yielding(ctx context.Context) func() error {
	var duty engine.Duty
	return func() error {
		if !sp.store.options.Manual && sp.store.pending.writes.Load() > 0 {
			duty.Step(2)
		}
		return ctx.Err()
	}
}

func (sp *splitter) sendSize(r *metapb.Region, result peer.Measured) {
	result.Version = region.EpochOf(r).Version
	if m := sp.store.router.find(r.Id); m != nil {
		m.send(result)
	}
}

// split proposes a split and does not wait for it. Keys that do not fit into one command
// are queued again for the last part.
func (sp *splitter) split(ctx context.Context, w splitTask) {
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	n := apply.FirstSplit(w.keys)
	request, err := sp.request(ctx, w.region, w.keys[:n], w.shared)
	if err != nil {
		sp.postpone(w, err)
		return
	}
	sp.store.SubmitAdmin(refOf(w.region), request, func(response *raft_cmdpb.AdminResponse, err error) {
		if err != nil {
			sp.postpone(w, err)
			return
		}
		sp.store.logger.Info("region split", "region", w.region.Id, "why", w.why, "parts", n+1)
		if w.keys = w.keys[n:]; len(w.keys) > 0 {
			w.region = lastPart(response)
			sp.splits.Offer(w)
		}
	})
}

// postpone logs and reports a failed split. Its initiator requests it again.
func (sp *splitter) postpone(w splitTask, err error) {
	sp.store.logger.Info("split postponed", "region", w.region.Id, "why", w.why, "err", err)
	sp.store.reportRejection(w.region.Id, w.mark, err)
}

// request returns the command that splits a region at keys, which must ascend. It gets the
// new ids from the scheduler.
func (sp *splitter) request(ctx context.Context, r *metapb.Region, keys [][]byte, shared bool) (*raft_cmdpb.AdminRequest, error) {
	if sp.store.options.Scheduler == nil {
		return nil, &region.Refused{Region: r.Id, Why: "the store has no scheduler to allocate region ids", Final: true}
	}
	if sp.store.options.AdmitSplit != nil {
		if err := sp.store.options.AdmitSplit(ctx, keys); err != nil {
			return nil, &region.Refused{Region: r.Id, Why: err.Error(), Final: !errors.As(err, new(*region.Busy)), Cause: err}
		}
	}
	ids, err := sp.store.options.Scheduler.AskBatchSplit(ctx, r, uint32(len(keys)))
	if err != nil {
		return nil, &region.Busy{Region: r.Id, Reason: "cannot get ids from the scheduler: " + err.Error(), RetryAfter: retryAfter}
	}
	if len(ids) != len(keys) {
		return nil, &region.Refused{Region: r.Id, Why: "the scheduler returned the wrong number of ids"}
	}
	split := &raft_cmdpb.BatchSplitRequest{RightDerive: true, ShareSourceRegionSize: shared}
	for i, key := range keys {
		split.Requests = append(split.Requests, &raft_cmdpb.SplitRequest{
			SplitKey: key, NewRegionId: ids[i].GetNewRegionId(), NewPeerIds: ids[i].GetNewPeerIds(), RightDerive: true,
		})
	}
	return &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_BatchSplit, Splits: split}, nil
}

// Split splits a region at keys and returns the parts in key order, once this store has
// applied the split. The keys may be unsorted and may repeat; the region's start key is
// ignored. Errors are as for Admin, and *region.KeyNotInRegion.
func (s *Store) Split(ctx context.Context, ref region.Ref, keys [][]byte) (parts []*metapb.Region, err error) {
	m, view, err := s.admit(ref)
	if err != nil {
		return nil, err
	}
	keys, err = s.splitter.checkKeys(m, view, keys)
	if err != nil {
		return nil, err
	}
	rest := view.Region
	for len(keys) > 0 {
		n := apply.FirstSplit(keys)
		request, err := s.splitter.request(ctx, rest, keys[:n], false)
		if err != nil {
			return nil, err
		}
		response, err := s.Admin(ctx, ref, request)
		if err != nil {
			return nil, err
		}
		rest, keys = lastPart(response), keys[n:]
		ref.Epoch = region.EpochOf(rest)
		parts = append(parts, response.Splits.Regions[:n]...)
	}
	return append(parts, rest), nil
}

// lastPart returns the part of a split that keeps the region's id.
func lastPart(split *raft_cmdpb.AdminResponse) *metapb.Region {
	return split.Splits.Regions[len(split.Splits.Regions)-1]
}

// checkKeys validates split keys and returns them sorted, without duplicates and without
// the region's start key.
func (sp *splitter) checkKeys(m *member, v *peer.View, keys [][]byte) ([][]byte, error) {
	keys = slices.SortedFunc(slices.Values(keys), bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	if len(keys) > 0 && bytes.Equal(keys[0], v.Region.StartKey) {
		keys = keys[1:]
	}
	for _, key := range keys {
		if len(key) > sp.store.config.KeyMaxBytes {
			return nil, &region.EntryTooLarge{Region: m.region, Size: uint64(len(key)), Max: uint64(sp.store.config.KeyMaxBytes)}
		}
		if !region.Contains(v.Region, key) {
			return nil, &region.KeyNotInRegion{Key: key, Region: v.Region}
		}
	}
	return keys, nil
}

// align moves a key to where a region may begin.
func (sp *splitter) align(key []byte) []byte {
	if sp.store.options.AlignSplitKey == nil {
		return key
	}
	return sp.store.options.AlignSplitKey(key)
}

// onCommand carries out the scheduler's split command: at its keys, or without keys at the
// middle that a scan finds.
func (sp *splitter) onCommand(ref region.Ref, command *pdpb.SplitRegion, mark uint64) {
	if err := sp.beginCommand(ref, command, mark); err != nil {
		sp.store.logger.Info("scheduler split command rejected", "region", ref.Region, "err", err)
		sp.store.reportRejection(ref.Region, mark, err)
	}
}

func (sp *splitter) beginCommand(ref region.Ref, command *pdpb.SplitRegion, mark uint64) error {
	m, view, err := sp.store.admit(ref)
	if err != nil {
		return err
	}
	if len(command.Keys) == 0 {
		sp.checks.Offer(sizeCheck{view.Region, worker.SplitInHalf, mark})
		return nil
	}
	keys := slices.Clone(command.Keys)
	for i := range keys {
		keys[i] = sp.align(keys[i])
	}
	keys, err = sp.checkKeys(m, view, keys)
	switch {
	case err != nil:
		return err
	case len(keys) == 0:
		return &region.Refused{Region: ref.Region, Why: "it begins at that key already", Final: true}
	}
	sp.splits.Offer(splitTask{region: view.Region, keys: keys, why: "scheduler command", mark: mark})
	return nil
}

func refOf(r *metapb.Region) region.Ref {
	return region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}
}
