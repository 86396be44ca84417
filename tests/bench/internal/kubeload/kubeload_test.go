package kubeload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/etcdrow"
)

func TestPodsCompressLikeRealOnes(t *testing.T) {
	var plain, compressed int
	for id := range uint32(100) {
		pod := pods.value(stamp{id, 1, time.Now()})
		plain, compressed = plain+len(pod), compressed+len(etcdrow.AppendCompressed(nil, pod))
	}
	assert.InDelta(t, 0.35, float64(compressed)/float64(plain), 0.015)
}

func TestTheRatesOf5000Nodes(t *testing.T) {
	writes, _ := (&Cluster{o: Options{Nodes: 5000}}).Rates()
	assert.InDelta(t, 1817, writes, 1)
}

func TestACacheFindsEveryWrongEvent(t *testing.T) {
	version := func(id, n uint32) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte((&object{id: 7}).key()), Value: pods.value(stamp{id, n, time.Now()}), ModRevision: 10}
	}
	apply := func(kind mvccpb.Event_EventType, kv, previous *mvccpb.KeyValue) error {
		k := &cache{versions: map[uint32]uint32{7: 2}}
		return k.apply(new(Cluster), &clientv3.Event{Type: kind, Kv: kv, PrevKv: previous})
	}
	damaged := version(7, 2)
	damaged.Value[len(damaged.Value)-1]++

	assert.NoError(t, apply(mvccpb.Event_PUT, version(7, 3), version(7, 2)))
	assert.NoError(t, apply(mvccpb.Event_DELETE, version(7, 0), version(7, 2)))
	assert.ErrorContains(t, apply(mvccpb.Event_PUT, version(7, 3), version(7, 1)), "previous value of version 1")
	assert.ErrorContains(t, apply(mvccpb.Event_PUT, version(7, 4), version(7, 3)), "last event had version 2")
	assert.ErrorContains(t, apply(mvccpb.Event_PUT, version(7, 3), nil), "previous value of version 0")
	assert.ErrorContains(t, apply(mvccpb.Event_DELETE, version(7, 0), nil), "previous value of version 0")
	assert.ErrorContains(t, apply(mvccpb.Event_PUT, version(7, 3), damaged), "never written")
	assert.ErrorContains(t, apply(mvccpb.Event_PUT, version(7, 3), version(8, 2)), "never written")
}
