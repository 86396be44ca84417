package backup

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var (
	etcdSeed   = flag.Uint64("etcd-seed", 1, "seed of TestEtcdKeyspaceFollowsTheModel")
	etcdLayers = flag.Int("etcd-layers", 3, "layers of its chain, each with a moment that is restored")
)

// etcdModel has the values of an etcd keyspace.
type etcdModel map[string]string

func modelKey(i int) string { return fmt.Sprintf("k%05d", i) }

// change writes enough keys for counted ranges, and deletes enough to omit their values.
func (m etcdModel) change(e etcdSpace, random *rand.Rand) {
	const keys = 20_000

	first, req := random.IntN(keys), new(pb.TxnRequest)
	if random.IntN(3) == 0 {
		from, to := modelKey(first), modelKey(first+random.IntN(keys/2))
		maps.DeleteFunc(m, func(key, _ string) bool { return from <= key && key < to })
		_, err := e.DeleteRange(e.t.Context(), &pb.DeleteRangeRequest{Key: []byte(from), RangeEnd: []byte(to)})
		require.NoError(e.t, err)
		return
	}

	value := fmt.Sprint(random.Uint64(), strings.Repeat("v", random.IntN(300)))
	for i := range 1 + random.IntN(keys/2) {
		put := &pb.PutRequest{Key: []byte(modelKey((first + i) % keys)), Value: []byte(value)}
		m[string(put.Key)] = value
		req.Success = append(req.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	_, err := e.Txn(e.t.Context(), req)
	require.NoError(e.t, err)
}

func (m etcdModel) check(e etcdSpace) {
	all := &pb.RangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}
	listed, err := e.Range(e.t.Context(), all)
	require.NoError(e.t, err)

	found := make(etcdModel)
	for _, kv := range listed.Kvs {
		found[string(kv.Key)] = string(kv.Value)
	}
	require.True(e.t, maps.Equal(m, found), "the keyspace has %d keys, and the model %d", len(found), len(m))

	all.CountOnly = true
	counted, err := e.Range(e.t.Context(), all)
	require.NoError(e.t, err)
	require.EqualValues(e.t, len(m), counted.Count)
}

func TestEtcdKeyspaceFollowsTheModel(t *testing.T) {
	t.Parallel()
	t.Logf("-etcd-seed %d", *etcdSeed)
	random := rand.New(rand.NewPCG(*etcdSeed, 0))

	s, dir, o := newSite(t, true), t.TempDir(), ChainOptions{CreateOptions: CreateOptions{Keyspace: "kube"}}
	kube, present := s.addEtcd("kube"), make(etcdModel)
	s.increment(dir, o, 0)

	for layer := 1; layer <= *etcdLayers; layer++ {
		for range 1 + random.IntN(4) {
			present.change(kube, random)
		}
		at, then := s.now(), maps.Clone(present)
		present.change(kube, random)
		present.check(kube)
		s.increment(dir, o, layer)

		name := fmt.Sprint("copy-", layer)
		s.mustRestore(dir, RestoreOptions{Keyspace: name, AtTimestamp: at})
		restored := s.openEtcd(name)
		then.check(restored)
		then.change(restored, random)
		then.check(restored)
		restored.Close()
	}
}
