package topology

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// object is the state of one object. It is immutable, and has at most one of the values.
type object struct {
	kind    topologypb.Kind
	id      uint64
	removed bool
	size    int // about that of its encoding

	store    *topologypb.Store
	region   *cluster.Region
	document func() ([]byte, error) // returns JSON
}

// overhead is about the size of an encoded change without its value.
const overhead = 40

// change is an object at a revision. Each of its encodings is made when a watcher first needs it.
type change struct {
	object
	revision    uint64
	proto, json encoding
}

type encoding struct {
	once sync.Once
	data []byte
	err  error
}

func (e *encoding) get(encode func() ([]byte, error)) ([]byte, error) {
	e.once.Do(func() { e.data, e.err = encode() })
	return e.data, e.err
}

// storeObject describes a store at a time. The store may be nil.
func storeObject(id uint64, s *cluster.Store, now time.Time) object {
	o := object{kind: topologypb.Kind_STORE, id: id, removed: s == nil, size: overhead}
	if s != nil {
		meta := *s.Meta
		meta.LastHeartbeat, *extpb.Store(&meta) = 0, nil // both change with every heartbeat
		o.store = &topologypb.Store{
			Meta: &meta, Health: string(s.Health(now)), Answers: s.Answers(now), DamagedPeerIds: slices.Sorted(slices.Values(s.Damaged)),
			Staged: s.Staged(),
		}
		o.size += meta.Size() + 8*len(s.Damaged)
	}
	return o
}

func sameStore(a, b *topologypb.Store) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Health == b.Health && a.Answers == b.Answers && a.Staged == b.Staged &&
		slices.Equal(a.DamagedPeerIds, b.DamagedPeerIds) && reflect.DeepEqual(a.Meta, b.Meta)
}

// regionObject describes a region, which may be nil.
func regionObject(id uint64, r *cluster.Region) object {
	o := object{kind: topologypb.Kind_REGION, id: id, removed: r == nil, size: overhead, region: r}
	if r != nil {
		o.size += r.Meta.Size()
	}
	return o
}

func operatorObject(r operator.Record) object {
	r.Hitch = "" // it comes and goes with every attempt, and makes no revision
	return object{
		kind: topologypb.Kind_OPERATOR, id: r.Region, removed: r.Status != operator.Running,
		size:     256 + len(r.Why) + len(r.End) + 64*len(r.Steps),
		document: func() ([]byte, error) { return json.Marshal(display.Operator(r)) },
	}
}

// settingsObject describes settings by the value of every key, and by the other things that
// administrators have changed.
func settingsObject(s *settings.Settings) object {
	return object{
		kind: topologypb.Kind_SETTINGS, size: 2048 + 48*len(s.StoreLimits),
		document: sync.OnceValues(func() ([]byte, error) {
			return json.Marshal(struct {
				Values map[string]any `json:"values"`
				settings.Changes
				Unconfirmed bool `json:"unconfirmed,omitempty"`
			}{maps.Collect(s.Keys()), s.Changes, s.Unconfirmed})
		}),
	}
}
