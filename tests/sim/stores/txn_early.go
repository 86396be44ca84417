package stores

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/internal/base"
	kv "github.com/flotillakv/flotilla/kv/client"
)

// earlySource marks the reads whose timestamps come from a client's clock.
const earlySource = "early"

const (
	// maxLead is how far the clock of an early reader is ahead of the scheduler.
	maxLead = 20 * time.Millisecond

	// splitStall is how long timestamps stand still for a split and the commit after it.
	splitStall = 500 * time.Millisecond
)

// startEarlyClients starts a reader and a writer of the registers below firstQuiet.
func (t *transactions) startEarlyClients() {
	t.startEarlyClient(func(ctx context.Context, p *txnProcess) { p.readEarly(ctx, p.drawEarlyKey()) })
	t.startEarlyClient(func(ctx context.Context, p *txnProcess) { p.writeEarlyKeys(ctx) })
	t.stallTimestamps()
}

func (t *transactions) startEarlyClient(step func(context.Context, *txnProcess)) {
	p := t.newProcess()
	p.undisturbed = true
	p.tasks.Start(func() {
		ctx := context.Background()
		for p.tasks.Sleep(ctx, p.upTo(100*time.Millisecond)) == nil && !t.cluster.resting {
			step(ctx, p)
		}
	})
}

// stallTimestamps now and then lets the time of timestamps stand still, as it does after an election
// among the schedulers. The stores' estimates run on, and so the stores accept early reads.
func (t *transactions) stallTimestamps() {
	t.world.After(t.upTo(time.Second), func() {
		if !t.cluster.resting {
			t.oracle.offset -= t.upTo(300 * time.Millisecond)
			t.stallTimestamps()
		}
	})
}

func (t *transactions) drawEarlyKey() []byte { return keyOf(t.rand.IntN(firstQuiet)) }

// readEarly sends one read with a timestamp ahead of the scheduler to any replica of a key's region.
// Its scans are unbounded, so a forward scan also names all keyspaces of the workload.
func (p *txnProcess) readEarly(ctx context.Context, key []byte) {
	k := p.cluster.scheduler.find(p.cluster.bound(key))
	if k == nil || k.leader == nil {
		return
	}
	c := &kvrpcpb.Context{RegionId: k.region.Id, RegionEpoch: k.region.RegionEpoch, Peer: k.leader, RequestSource: earlySource}
	if p.rand.IntN(3) == 0 {
		c.Peer, c.ReplicaRead = pick(p.rand, k.region.Peers), true
	}

	at, r := p.oracle.last+base.DurationTS(p.upTo(maxLead)), new(tikvpb.BatchCommandsRequest_Request)
	switch roll := p.rand.IntN(4); roll {
	case 0:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_Get{Get: &kvrpcpb.GetRequest{Context: c, Key: key, Version: at}}
	case 1:
		keys := slices.DeleteFunc(keysIn(k.region, nil, nil), func([]byte) bool { return p.rand.IntN(2) == 0 })
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_BatchGet{BatchGet: &kvrpcpb.BatchGetRequest{Context: c, Keys: keys, Version: at}}
	default:
		scan := &kvrpcpb.ScanRequest{Context: c, StartKey: key, Reverse: roll == 2, Limit: registers, Version: at}
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_Scan{Scan: scan}
	}
	_, _ = p.callStore(ctx, p.tasks, int(c.Peer.StoreId), r) // the store's judge sees the response
}

// writeEarlyKeys commits up to three keys together, just after early reads of them. Its next
// transaction may miss that commit, so only the ledger and the stores' judges look at the result.
func (p *txnProcess) writeEarlyKeys(ctx context.Context) {
	tx, err := p.client.Begin(ctx)
	for i := p.rand.IntN(3); i >= 0 && err == nil; i-- {
		key := p.drawEarlyKey()
		if p.happens(200) {
			p.readEarlyAndSplit(ctx, key)
		} else {
			p.readEarly(ctx, key)
		}
		err = tx.Put(key, fmt.Append(nil, uint64(tx.StartTS())))
	}
	if err == nil {
		_ = tx.Commit(ctx)
	}
}

// readEarlyAndSplit splits a region at a key that was just read. The key's new region no longer
// touches the earlier keyspaces, so only the max_ts of its own keyspaces can protect the read.
// Timestamps stand still meanwhile, or the timestamp that settles the new region would hide a mistake.
func (p *txnProcess) readEarlyAndSplit(ctx context.Context, key []byte) {
	s, bound := p.cluster.scheduler, p.cluster.bound(key)
	isSplit := func() bool { return s.find(bound) != nil && bytes.Equal(s.find(bound).region.StartKey, bound) }
	if isSplit() || len(s.known) >= mostRegions {
		return
	}

	p.oracle.offset -= splitStall
	limit := p.world.Now() + splitStall
	_ = p.tasks.Sleep(ctx, maxLead) // ctx is not done
	p.readEarly(ctx, key)
	k := s.find(bound)
	if k == nil || k.leader == nil || p.cluster.resting {
		return
	}

	s.instruct(k, &pdpb.RegionHeartbeatResponse{SplitRegion: &pdpb.SplitRegion{Policy: pdpb.CheckPolicy_USEKEY, Keys: [][]byte{bound}}})
	for !isSplit() && p.world.Now() < limit {
		_ = p.tasks.Sleep(ctx, upsetLook) // likewise
	}
}

// scanEarlyKeys resolves the locks that writeEarlyKeys has left.
func (p *txnProcess) scanEarlyKeys(ctx context.Context) error {
	if !p.options.keyspaces {
		return nil
	}
	return p.client.View(ctx, func(tx *kv.Tx) error {
		for _, err := range tx.Range(ctx, kv.Scan{To: []byte(quietBound)}) {
			if err != nil {
				return err
			}
		}
		return nil
	})
}
