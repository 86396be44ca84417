package splitter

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
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// splitTask requests the split of a region at keys.
type splitTask struct {
	region *metapb.Region // as of the moment when the keys were found
	keys   [][]byte
	shared bool   // the parts will be about equally large
	why    string // for the log
	mark   uint64 // of the scheduler's command; 0 without one
}

// splitTimeout bounds the request for ids.
const splitTimeout = 3 * time.Second

// Offer queues the split of a region at one key. why goes to the log.
func (sp *Splitter) Offer(r *metapb.Region, key []byte, why string) {
	sp.splits.Offer(splitTask{region: r, keys: [][]byte{key}, why: why})
}

// split proposes a split and does not wait for it. Keys that do not fit into one command
// are queued again for the last part.
func (sp *Splitter) split(ctx context.Context, w splitTask) {
	ctx, cancel := context.WithTimeout(ctx, splitTimeout)
	defer cancel()
	n := apply.FirstSplit(w.keys)
	request, err := sp.request(ctx, w.region, w.keys[:n], w.shared)
	if err != nil {
		sp.postpone(w, err)
		return
	}
	sp.options.SubmitAdmin(refOf(w.region), request, func(response *raft_cmdpb.AdminResponse, err error) {
		if err != nil {
			sp.postpone(w, err)
			return
		}
		sp.options.Logger.Info("region split", "region", w.region.Id, "why", w.why, "parts", n+1)
		if w.keys = w.keys[n:]; len(w.keys) > 0 {
			w.region = lastPart(response)
			sp.splits.Offer(w)
		}
	})
}

// postpone logs and reports a failed split. Its initiator requests it again.
func (sp *Splitter) postpone(w splitTask, err error) {
	sp.options.Logger.Info("split postponed", "region", w.region.Id, "why", w.why, "err", err)
	sp.options.Reject(w.region.Id, w.mark, err)
}

// request returns the command that splits a region at keys, which must ascend. It gets the
// new ids from the scheduler.
func (sp *Splitter) request(ctx context.Context, r *metapb.Region, keys [][]byte, shared bool) (*raft_cmdpb.AdminRequest, error) {
	if sp.options.Scheduler == nil {
		return nil, &region.Refused{Region: r.Id, Why: "the store has no scheduler to allocate region ids", Final: true}
	}
	if sp.options.AdmitSplit != nil {
		if err := sp.options.AdmitSplit(ctx, keys); err != nil {
			return nil, &region.Refused{Region: r.Id, Why: err.Error(), Final: !errors.As(err, new(*region.Busy)), Cause: err}
		}
	}
	ids, err := sp.options.Scheduler.AskBatchSplit(ctx, r, uint32(len(keys)))
	if err != nil {
		return nil, &region.Busy{Region: r.Id, Reason: "cannot get ids from the scheduler: " + err.Error(), RetryAfter: sp.options.RetryAfter}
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

// Split splits a region at keys, and waits for the parts. It implements raftstore.Store.Split.
func (sp *Splitter) Split(ctx context.Context, ref region.Ref, keys [][]byte) (parts []*metapb.Region, err error) {
	view, err := sp.options.Lead(ref)
	if err != nil {
		return nil, err
	}
	keys, err = sp.checkKeys(view, keys)
	if err != nil {
		return nil, err
	}
	rest := view.Region
	for len(keys) > 0 {
		n := apply.FirstSplit(keys)
		request, err := sp.request(ctx, rest, keys[:n], false)
		if err != nil {
			return nil, err
		}
		response, err := sp.options.Admin(ctx, ref, request)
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
func (sp *Splitter) checkKeys(v *peer.View, keys [][]byte) ([][]byte, error) {
	keys = slices.SortedFunc(slices.Values(keys), bytes.Compare)
	keys = slices.CompactFunc(keys, bytes.Equal)
	if len(keys) > 0 && bytes.Equal(keys[0], v.Region.StartKey) {
		keys = keys[1:]
	}
	for _, key := range keys {
		if len(key) > sp.options.KeyMaxBytes {
			return nil, &region.EntryTooLarge{Region: v.Region.Id, Size: uint64(len(key)), Max: uint64(sp.options.KeyMaxBytes)}
		}
		if !region.Contains(v.Region, key) {
			return nil, &region.KeyNotInRegion{Key: key, Region: v.Region}
		}
	}
	return keys, nil
}

// align moves a key to where a region may begin.
func (sp *Splitter) align(key []byte) []byte {
	if sp.options.AlignSplitKey == nil {
		return key
	}
	return sp.options.AlignSplitKey(key)
}

// Boundary returns the last key up to a row's at which a region may begin.
func (sp *Splitter) Boundary(cf engine.CF, key []byte) []byte {
	if cf == engine.Raw {
		return key
	}
	return sp.align(key)
}

// OnCommand carries out the scheduler's split command: at its keys, or without keys at the
// middle that a scan finds.
func (sp *Splitter) OnCommand(ref region.Ref, command *pdpb.SplitRegion, mark uint64) {
	if err := sp.beginCommand(ref, command, mark); err != nil {
		sp.options.Logger.Info("scheduler split command rejected", "region", ref.Region, "err", err)
		sp.options.Reject(ref.Region, mark, err)
	}
}

func (sp *Splitter) beginCommand(ref region.Ref, command *pdpb.SplitRegion, mark uint64) error {
	view, err := sp.options.Lead(ref)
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
	keys, err = sp.checkKeys(view, keys)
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
