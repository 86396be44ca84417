package gate

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

func TestWhichPrewritesMayUseTheMargin(t *testing.T) {
	type prewrite = kvrpcpb.PrewriteRequest
	type mutations = []*kvrpcpb.Mutation
	const margin = 5 << 20
	k := &keyspace.Keyspace{Quota: keyspace.Quota{Bytes: 100 << 20}}
	a, b := []byte("a"), []byte("b")
	put, large := &kvrpcpb.Mutation{Key: a}, &kvrpcpb.Mutation{Key: a, Value: make([]byte, smallPutBytes)}
	del, check := &kvrpcpb.Mutation{Op: kvrpcpb.Op_Del, Key: b}, &kvrpcpb.Mutation{Op: kvrpcpb.Op_CheckNotExists, Key: []byte("c")}

	for name, c := range map[string]struct {
		*prewrite
		want uint64
	}{
		"a raw put":               {nil, 0},
		"a deletion":              {&prewrite{Mutations: mutations{put, del}, PrimaryLock: a, TryOnePc: true}, margin},
		"a large put":             {&prewrite{Mutations: mutations{large, del}, PrimaryLock: a}, 0},
		"a secondary key":         {&prewrite{Mutations: mutations{put}, PrimaryLock: b, UseAsyncCommit: true}, margin},
		"one phase":               {&prewrite{Mutations: mutations{put}, PrimaryLock: a, TryOnePc: true}, 0},
		"a put that expires":      {&prewrite{Mutations: mutations{{Op: extpb.OpExpiringPut, Key: a}}, PrimaryLock: a, TryOnePc: true}, margin / 2},
		"two phases":              {&prewrite{Mutations: mutations{put}, PrimaryLock: a}, margin / 2},
		"a whole async commit":    {&prewrite{Mutations: mutations{put}, PrimaryLock: a, UseAsyncCommit: true}, 0},
		"part of an async commit": {&prewrite{Mutations: mutations{put, check}, PrimaryLock: a, UseAsyncCommit: true, Secondaries: [][]byte{b}}, margin / 2},
	} {
		_, limit := marginClaim(k, c.prewrite)
		require.Equal(t, c.want, limit, name)
	}
}
