package takeover

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// decisions is what administrators have told the scheduler, and no report of a store or region
// repeats. Its JSON form is the body of the copy that stores keep.
type decisions struct {
	Changes *settings.Changes         `json:"changes"`
	Labels  map[uint64]labelsOfAStore `json:"labels,omitempty"`
	Holds   []safepoint.Hold          `json:"holds,omitempty"`

	// These values in force may have come from a configuration file, which is not adopted. A
	// replacement asks before it keeps less.
	Replicas uint64        `json:"replicas"`
	GCLife   time.Duration `json:"gc_life"` // safepoint.Forever if no round runs by the clock
}

type labelsOfAStore struct {
	Started int64                `json:"started"` // when the store began to run, in Unix seconds
	Labels  []*metapb.StoreLabel `json:"labels"`
}

// readDecisions reads them from storage rather than from the model, which follows a moment later.
func readDecisions(ctx context.Context, kv storage.KV, o *Options) (d decisions, err error) {
	var stored []byte
	if item, err := kv.Get(ctx, storage.SettingsPath); err != nil {
		return d, err
	} else if item != nil {
		stored = item.Value
	}
	if d.Changes, err = settings.Decode(stored); err != nil {
		return d, err
	}
	d.Replicas, d.GCLife = o.Config.With(*d.Changes).Replication.MaxReplicas, o.GCLife(d.Changes)
	if err := storage.Scan(ctx, kv, storage.GCHoldPrefix, func(it storage.Item) error {
		d.Holds = append(d.Holds, safepoint.Hold{})
		return json.Unmarshal(it.Value, &d.Holds[len(d.Holds)-1])
	}); err != nil {
		return d, err
	}
	d.Labels = make(map[uint64]labelsOfAStore)
	return d, storage.Scan(ctx, kv, storage.StorePrefix, func(it storage.Item) error {
		s := cluster.Store{Meta: new(metapb.Store)}
		err := s.Meta.Unmarshal(it.Value)
		if err == nil && !s.Removed() && len(s.Meta.Labels) > 0 {
			d.Labels[s.Meta.Id] = labelsOfAStore{s.Meta.StartTimestamp, s.Meta.Labels}
		}
		return err
	})
}

// WatchedKV signals each write to a key that readDecisions reads, whatever its outcome.
type WatchedKV struct {
	storage.KV
	changed chan struct{} // capacity 1
}

// Watch returns the KV through which a term must write.
func Watch(kv storage.KV) WatchedKV { return WatchedKV{kv, make(chan struct{}, 1)} }

// Commit implements storage.KV.
func (kv WatchedKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	revision, err := kv.KV.Commit(ctx, txn)
	if slices.ContainsFunc(txn.Then, func(op storage.Op) bool {
		return op.Key == storage.SettingsPath || strings.HasPrefix(op.Key, storage.GCHoldPrefix) || strings.HasPrefix(op.Key, storage.StorePrefix)
	}) {
		select {
		case kv.changed <- struct{}{}:
		default:
		}
	}
	return revision, err
}

const (
	// After it has read the decisions, a Distributor pauses for pauseFactor times as long as that
	// took, within these limits. So a client that renews a barrier in a loop costs the stores little.
	pauseFactor  = 50
	minCopyPause = 100 * time.Millisecond
	maxCopyPause = time.Second

	// recopyEvery covers a write that took effect after it had failed.
	recopyEvery = time.Minute

	// maxRevision leaves room to count on. No clock reaches it.
	maxRevision = 1 << 62
)

// Distributor keeps the stores' copies up to date during one term.
//
// A revision is the time in milliseconds, but above every revision that a store has reported. So it
// grows across terms and recoveries without being stored, even if a clock is behind.
type Distributor struct {
	o  Options
	kv WatchedKV

	mu     sync.Mutex
	newest extpb.SettingsCopy // none until Run has read the decisions
	stamp  extpb.SettingsStamp
	fields []byte // newest, encoded once for all responses of both kinds
}

// NewDistributor returns a distributor of the decisions in kv.
func NewDistributor(kv WatchedKV, o Options) *Distributor { return &Distributor{o: o, kv: kv} }

// Run distributes each change until ctx ends. Its revisions are above the given one.
func (d *Distributor) Run(ctx context.Context, above uint64) {
	again := time.NewTicker(recopyEvery)
	defer again.Stop()
	for ctx.Err() == nil {
		began := d.o.Env.Now()
		if err := d.refresh(ctx, above); err != nil && ctx.Err() == nil {
			d.o.Logger.Warn("the stores' copy of the settings is not up to date, trying again", "err", err)
		}
		_ = d.o.Env.Sleep(ctx, min(max(pauseFactor*d.o.Env.Now().Sub(began), minCopyPause), maxCopyPause))
		select {
		case <-d.kv.changed:
		case <-again.C:
		case <-ctx.Done():
		}
	}
}

// refresh makes a new revision if the decisions have changed, and sends it on the streams that
// stores have open. A store without a leader has none, and gets the copy with its next heartbeat.
func (d *Distributor) refresh(ctx context.Context, above uint64) error {
	decided, err := readDecisions(ctx, d.kv, &d.o)
	if err != nil {
		return err
	}
	body, err := json.Marshal(decided)
	if err != nil {
		return err
	}
	if len(body) > extpb.MaxSettingsBytes {
		return errors.Errorf("settings, labels and barriers have %d bytes, and the limit is %d: delete some labels", len(body), extpb.MaxSettingsBytes)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if bytes.Equal(body, d.newest.Body) {
		return nil
	}
	d.revise(body, above)
	for _, s := range d.o.Cluster.Stores() {
		if s.Stats == nil {
			continue
		}
		if _, keeps := extpb.StoreStats(s.Stats).SettingsStamp(); keeps {
			resp := &pdpb.RegionHeartbeatResponse{TargetPeer: &metapb.Peer{StoreId: s.Meta.Id}}
			*extpb.RegionHeartbeatResponse(resp) = d.fields
			d.o.Send(resp)
		}
	}
	return nil
}

// revise gives body a new revision. REQUIRES: d.mu.
func (d *Distributor) revise(body []byte, above uint64) {
	d.newest = extpb.SettingsCopy{Revision: max(uint64(max(d.o.Env.Now().UnixMilli(), 0)), d.newest.Revision+1, above+1), Body: body}

	var fields extpb.StoreHeartbeatResponseFields
	d.newest.AddTo(&fields)
	d.stamp, d.fields = d.newest.Stamp(), fields
}

// Answer returns the unknown fields of the response to a store heartbeat: the newest copy, unless
// the store has it or keeps none.
func (d *Distributor) Answer(stats *pdpb.StoreStats) extpb.StoreHeartbeatResponseFields {
	has, keeps := extpb.StoreStats(stats).SettingsStamp()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !keeps || d.newest.Revision == 0 || has == d.stamp || has.Revision > maxRevision {
		return nil
	}
	if has.Revision >= d.newest.Revision {
		d.revise(d.newest.Body, has.Revision)
	}
	return d.fields
}
