package etcdstore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

// hosted returns a store that counts as one of a host's sequencers, and folds only when it is told to.
func (r *rig) hosted(host *Sequencers, keyspace uint32) *testStore {
	s, loop := r.stepped(client.Options{})
	s.host, s.keyspaceID = host, keyspace
	return s.runManually(loop)
}

func (r *rig) keyspaceID() uint32 { return must(r.kv.Keyspace(r.t.Context())).ID }

func TestKeyspacesOfAStoreShareTheMemoryOfTheirTails(t *testing.T) {
	r := start(t)
	host := NewSequencers(SequencerOptions{TailBytes: 6 << 20})
	other := r.emptyKeyspace("other")
	require.NoError(t, Create(t.Context(), other.kv))

	// fill returns the number of megabytes that a store takes before a write has to wait for a fold.
	fill := func(s *testStore) (taken int, held func() txnResult) {
		for ; s.latest().size < s.tailLimit(); taken++ {
			s.put(fmt.Sprint("k", taken), strings.Repeat("v", 1<<20))
		}
		held = s.begin(operations(putOp("held", "v")))
		s.awaitWrites(1)
		require.Nil(t, s.get("held"))
		return taken, held
	}

	stores := []*testStore{r.hosted(host, r.keyspaceID()), other.hosted(host, other.keyspaceID())}
	first, firstHeld := fill(stores[0])
	second, secondHeld := fill(stores[1])
	require.Equal(t, []int{3, 2}, []int{first, second})

	for i, held := range []func() txnResult{firstHeld, secondHeld} {
		stores[i].foldAndTrim()
		require.NoError(t, held().err)
		stores[i].Close()
	}
	require.Zero(t, host.tails.Load())
}

func TestSequencerDoesNotServeALaterKeyspaceWithItsName(t *testing.T) {
	r := start(t)
	s := r.hosted(NewSequencers(SequencerOptions{}), r.keyspaceID()+1)
	_, err := s.Sync(t.Context())
	require.ErrorIs(t, err, client.ErrKeyspaceNotFound)
}

// Such a list would take a store's memory without a limit, and then end the link of all keyspaces.
func TestSequencerReadsNoLongListForAGateway(t *testing.T) {
	r := start(t)
	s := r.manual()
	forward := func(method sequencerpb.Method, req, resp proto.Message) error {
		memory := newRequestMemory(0).admit(s.Store, 0)
		return interpret(s.serveForwarded(t.Context(), &sequencerpb.Call{Method: method, Request: must(proto.Marshal(req))}, memory), resp)
	}

	id := must(s.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 3600})).ID
	must(s.Put(t.Context(), &pb.PutRequest{Key: []byte("k"), Lease: id}))
	withKeys, described := &pb.LeaseTimeToLiveRequest{ID: id, Keys: true}, new(pb.LeaseTimeToLiveResponse)
	require.NoError(t, forward(sequencerpb.Method_TIME_TO_LIVE, withKeys, described))
	require.Empty(t, described.Keys)
	require.Len(t, must(s.LeaseTimeToLive(t.Context(), withKeys)).Keys, 1)

	s.update(func(st *state) *state {
		st = st.clone()
		for n := range int64(maxWriteBytes / rowOverhead) {
			st.tail.ReplaceOrInsert(&change{row: leaseRow(n), value: lease{id: n, ttl: 1, deadline: 1}.encode()})
		}
		return st
	})
	require.True(t, IsTooLarge(forward(sequencerpb.Method_LEASES, new(pb.LeaseLeasesRequest), new(pb.LeaseLeasesResponse))))
}
