package keyspaces

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/rig"
)

// foreignStory has two keyspaces that blog may not read: vault of API V2, and files with a prefix.
// Their regions begin at secret keys. Blog's own keyspace, between them, is split too.
type foreignStory struct {
	*accessStory
	router  *rig.Router
	vault   string           // its prefix
	secrets []*metapb.Region // those that begin at a secret key
}

// secretMark fits into the first group of an encoded key, after any prefix of these keyspaces.
const secretMark = "S3CR"

func showsSecret(text string) bool {
	return strings.Contains(text, secretMark) || strings.Contains(strings.ToLower(text), hex.EncodeToString([]byte(secretMark)))
}

func boundOf(key string) []byte { return mvcc.EncodeKey([]byte(key)) }

func TestUserLearnsNoForeignKey(t *testing.T) {
	s := startForeignStory(t)
	t.Run("scheduler's gRPC", s.searchSchedulerCalls)
	t.Run("HTTP", s.searchRoutes)
	t.Run("store's gRPC", s.searchStoreCalls)
	t.Run("change feed", s.searchFeed)
	t.Run("bisection", s.bisect)
	t.Run("grant", s.grantAndRevoke)
	t.Run("who gets true regions", s.trueRegions)
}

func startForeignStory(t *testing.T) *foreignStory {
	s := &foreignStory{accessStory: startAccessStory(t)}
	for name, prefix := range map[string]string{"vault": "", "files": "f/", "own": "o/"} {
		request := keyspaceadmin.CreateRequest{Name: name, Prefix: []byte(prefix)}
		if prefix == "" {
			request.Kind = "transactional"
		}
		k, _, err := keyspaceadmin.New(s.api).Create(s.ctx, request)
		require.NoError(t, err)
		if prefix == "" {
			s.vault = string(keyspace.Txn.Prefix(k.ID))
		}
	}
	s.confirmed(s.access.Grant(s.ctx, readGrant("own")))

	s.router = s.As("admin").Router()
	keys := []string{"f/" + secretMark + "1", "f/" + secretMark + "2", s.vault + secretMark + "1", s.vault + secretMark + "2"}
	for _, key := range append(keys, "o/m") {
		wait.Until(t, "the region is split", func() bool {
			done, _, err := s.api.SplitRegions(s.ctx, []string{hex.EncodeToString(boundOf(key))})
			return err == nil && len(done.Regions) == 1
		})
	}
	for _, key := range keys {
		wait.NoError(t, "the region has a leader", func() error {
			r, err := s.router.Region(key)
			if err == nil {
				s.secrets = append(s.secrets, r.Meta)
			}
			return err
		})
	}

	// The health report lists the regions that are short of replicas.
	_, err := s.api.Do(s.ctx, http.MethodPost, "/pd/api/v1/config", map[string]int{"replication.max-replicas": 3}, nil)
	require.NoError(t, err)
	return s
}

func readGrant(name string) accessadmin.Request {
	return accessadmin.Request{Grants: []accessadmin.Grant{{User: "blog", Right: accessadmin.Read, Keyspace: name}}}
}

// call returns the encoded first response of a method of any kind, or its error.
func (s *foreignStory) call(conn *grpc.ClientConn, method string, req any) string {
	ctx, cancel := context.WithTimeout(s.ctx, wait.Deadline)
	defer cancel()

	response := new(emptypb.Empty)
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, method)
	if err == nil {
		_ = stream.SendMsg(req) // RecvMsg has the status
		_ = stream.CloseSend()
		err = stream.RecvMsg(response)
	}
	return fmt.Sprint(err) + string(response.ProtoReflect().GetUnknown())
}

// searchSchedulerCalls calls every method. The administrator shows that each look-up finds a secret.
func (s *foreignStory) searchSchedulerCalls(t *testing.T) {
	blog, root := s.As("blog").Dial(s.Endpoints()[0]), s.As("admin").Dial(s.Endpoints()[0])
	h := &pdpb.RequestHeader{ClusterId: s.Schedulers[0].ClusterID()}
	for _, r := range s.secrets {
		key := append(slices.Clone(r.StartKey), 0)
		lookUps := map[string]any{
			"/pdpb.PD/GetRegion":        &pdpb.GetRegionRequest{Header: h, RegionKey: key, NeedBuckets: true},
			"/pdpb.PD/GetPrevRegion":    &pdpb.GetRegionRequest{Header: h, RegionKey: key},
			"/pdpb.PD/GetRegionByID":    &pdpb.GetRegionByIDRequest{Header: h, RegionId: r.Id},
			"/pdpb.PD/QueryRegion":      &pdpb.QueryRegionRequest{Header: h, Keys: [][]byte{key}, PrevKeys: [][]byte{key}, Ids: []uint64{r.Id}},
			"/pdpb.PD/ScanRegions":      &pdpb.ScanRegionsRequest{Header: h},
			"/pdpb.PD/BatchScanRegions": &pdpb.BatchScanRegionsRequest{Header: h, Ranges: []*pdpb.KeyRange{{}}, ContainAllKeyRange: true},
			topologypb.Watch:            new(topologypb.WatchRequest),
		}
		for _, method := range s.Schedulers[0].Methods() {
			req, looksUp := lookUps[method]
			if looksUp {
				assert.True(t, showsSecret(s.call(root, method, req)), method)
			} else {
				req = &pdpb.GetOperatorRequest{Header: h, RegionId: r.Id}
			}
			assert.False(t, showsSecret(s.call(blog, method, req)), method)
		}
		for _, method := range []string{"/pdpb.PD/ScanRegions", "/pdpb.PD/BatchScanRegions", topologypb.Watch} {
			assert.Contains(t, s.call(blog, method, lookUps[method]), string(boundOf("o/m")), method)
		}
	}
}

// get returns the body of a route, or the first event of a stream.
func (s *foreignStory) get(t require.TestingT, web *http.Client, target string) string {
	req, err := http.NewRequestWithContext(s.ctx, http.MethodGet, "https://"+target, nil)
	require.NoError(t, err)
	resp, err := web.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()

	if resp.Header.Get("Content-Type") == "text/event-stream" {
		events := bufio.NewReader(resp.Body)
		_, _ = events.ReadString('\n') // the id; the next read fails too
		data, err := events.ReadString('\n')
		require.NoError(t, err)
		return data
	}
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return string(body)
}

// searchRoutes finds the routes in the source, so it also covers those that are added later.
func (s *foreignStory) searchRoutes(t *testing.T) {
	blog, root, api := s.As("blog").HTTP(), s.As("admin").HTTP(), s.Endpoints()[0]
	for _, route := range []string{"flotilla/health", "flotilla/heat", "flotilla/topology", "flotilla/topology/stream", "regions"} {
		wait.Passes(t, func(t *assert.CollectT) {
			require.True(t, showsSecret(s.get(t, root, api+"/pd/api/v1/"+route)), route)
			require.Contains(t, s.get(t, blog, api+"/pd/api/v1/"+route), fmt.Sprintf("%X", boundOf("o/m")), route)
		})
	}

	routes := map[string][]string{
		api:                            securitytest.Routes(t, "../../internal/probe", "../../scheduler/api"),
		s.Addr(rig.StoreStatusPort, 0): securitytest.Routes(t, "../../internal/probe", "../../kv/server"),
	}
	wildcard := regexp.MustCompile(`\{\w+\}`)
	for _, r := range []*metapb.Region{s.secrets[0], s.secrets[3]} {
		// The key lies after the secret, but does not contain it.
		after := hex.EncodeToString(append(slices.Clone(r.StartKey[:bytes.Index(r.StartKey, []byte(secretMark))]), 'T'))
		queries := []string{"", "?format=hex&limit=100&key=" + after, fmt.Sprint("?regions=1&first=", r.Id)}
		values := []string{fmt.Sprint(r.Id), fmt.Sprint(r.Peers[0].StoreId), after, "size", "miss-peer", "vault"}

		for addr, patterns := range routes {
			for _, pattern := range patterns {
				path, isGet := strings.CutPrefix(pattern, "GET ")
				for i, value := range values {
					if !isGet || i > 0 && !wildcard.MatchString(path) {
						break
					}
					for _, query := range queries {
						target := addr + wildcard.ReplaceAllString(path, value) + query
						assert.False(t, showsSecret(s.get(t, blog, target)), target)
					}
				}
			}
		}
	}
}

// searchStoreCalls sends requests for the wrong epoch and for the wrong keys, singly and in a batch.
func (s *foreignStory) searchStoreCalls(t *testing.T) {
	blog, root := s.As("blog").Dial(s.Stores[0].Addr()), s.As("admin").Dial(s.Stores[0].Addr())
	own, err := s.router.Region("o/")
	require.NoError(t, err)

	for _, r := range append([]*metapb.Region{own.Meta}, s.secrets...) {
		for _, epoch := range []*metapb.RegionEpoch{r.RegionEpoch, {ConfVer: 1, Version: 1}} {
			to := &kvrpcpb.Context{RegionId: r.Id, RegionEpoch: epoch}
			get := &kvrpcpb.GetRequest{Context: to, Key: []byte("a")} // most requests begin with these fields
			if r != own.Meta && epoch != r.RegionEpoch {
				assert.True(t, showsSecret(s.call(root, "/tikvpb.Tikv/KvGet", get)))
			}
			for _, method := range s.Stores[0].Methods() {
				assert.False(t, showsSecret(s.call(blog, method, get)), method)
			}

			batch := &tikvpb.BatchCommandsRequest{RequestIds: []uint64{1}, Requests: []*tikvpb.BatchCommandsRequest_Request{
				{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{Get: get}},
			}}
			stream, err := tikvpb.NewTikvClient(blog).BatchCommands(t.Context())
			require.NoError(t, err)
			require.NoError(t, stream.Send(batch))
			response, err := stream.Recv()
			require.NoError(t, err)
			assert.False(t, showsSecret(response.String()), "%v", response)
		}
	}
}

// searchFeed watches vault with API V1, to which it appears empty.
func (s *foreignStory) searchFeed(t *testing.T) {
	stream, err := s.As("blog").Dial(s.Stores[0].Addr()).NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, feedpb.Watch)
	require.NoError(t, err)
	require.NoError(t, stream.SendMsg(&feedpb.WatchRequest{Ranges: []*feedpb.Range{{Start: []byte("w"), Contents: true}}}))

	for resolved := uint64(0); resolved == 0; {
		var r feedpb.WatchResponse
		require.NoError(t, stream.RecvMsg(&r))
		require.False(t, showsSecret(r.String()), "%v", &r)
		require.Empty(t, r.Ended)
		resolved = r.Resolved
	}
}

// bisect asks about keys on both sides of the secret bounds. The responses must be the same.
func (s *foreignStory) bisect(t *testing.T) {
	web, pd := s.As("blog").HTTP(), s.As("blog").Scheduler()
	store := tikvpb.NewTikvClient(s.As("blog").Dial(s.Stores[0].Addr()))
	first, id := s.secrets[2], regexp.MustCompile(`"(id|count|region)": ?"?\d+`)

	responses := func(key string) (all []any) {
		bound, text := boundOf(key), hex.EncodeToString(boundOf(key))
		at, err := pd.GetRegion(s.ctx, bound)
		require.NoError(t, err)
		before, err := pd.GetPrevRegion(s.ctx, bound)
		require.NoError(t, err)
		upTo, err := pd.ScanRegions(s.ctx, nil, bound, 0)
		require.NoError(t, err)
		get, err := store.KvGet(s.ctx, &kvrpcpb.GetRequest{Context: &kvrpcpb.Context{RegionId: first.Id, RegionEpoch: first.RegionEpoch}, Key: []byte(key)})
		require.NoError(t, err)
		all = append(all, at.Meta, before.Meta, len(upTo), get.String())

		for _, route := range []string{
			"region/key/%s?format=hex", "regions?limit=1&key=%s", "regions/key?format=hex&key=%s", "regions/key?format=hex&limit=0&end_key=%s",
			"stats/region?format=hex&count&start_key=%s", "flotilla/heat?start=%s", "flotilla/heat?end=%s",
		} {
			found := id.FindAllString(s.get(t, web, s.Endpoints()[0]+"/pd/api/v1/"+fmt.Sprintf(route, text)), -1)
			require.NotEmpty(t, found, route)
			all = append(all, found)
		}
		return all
	}
	low := responses(s.vault + "A")
	require.Equal(t, low, responses(s.vault+secretMark+"15"))
	require.Equal(t, low, responses(s.vault+"Z"))
}

// grantAndRevoke keeps a client and a topology watch while blog's permission changes. The client
// must not take its placeholder for the only region of the keyspace.
func (s *foreignStory) grantAndRevoke(t *testing.T) {
	_, err := s.api.Do(s.ctx, http.MethodPost, "/pd/api/v1/config", map[string]int{"replication.max-replicas": 1}, nil)
	require.NoError(t, err)
	keys := []string{"A", secretMark + "1", secretMark + "2"}
	writer := s.As("admin").KV(client.Options{Keyspace: "vault"})
	for _, key := range keys {
		require.NoError(t, writer.Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte(key), []byte("value")) }))
	}

	scan := func(kv *client.Client, within client.Scan) (found []string, _ error) {
		err := kv.View(s.ctx, func(tx *client.Tx) error {
			found = nil
			for pair, err := range tx.Range(s.ctx, within) {
				if err != nil {
					return err
				}
				found = append(found, string(pair.Key))
			}
			return nil
		})
		return found, err
	}
	for _, reverse := range []bool{false, true} {
		found, err := scan(s.As("blog").KV(client.Options{}), client.Scan{From: []byte("p"), Reverse: reverse})
		require.NoError(t, err)
		require.Empty(t, found, "API V1 passes through the keyspaces of API V2")
	}

	topology, err := s.As("blog").Dial(s.Endpoints()[0]).NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, topologypb.Watch)
	require.NoError(t, err)
	require.NoError(t, topology.SendMsg(&topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_REGION}}))
	await := func(wanted func(*topologypb.WatchResponse) bool) (seenSecret bool) {
		for {
			r := new(topologypb.WatchResponse)
			require.NoError(t, topology.RecvMsg(r))
			for _, c := range r.Changes {
				seenSecret = seenSecret || showsSecret(c.GetRegion().GetMeta().String())
			}
			if wanted(r) {
				return seenSecret
			}
		}
	}
	snapshot := func(r *topologypb.WatchResponse) bool { return r.Snapshot }
	require.False(t, await(snapshot))

	// A split and a merge of foreign regions reach the watch as removals.
	s.router.Split("f/" + secretMark + "3")
	s.router.Merge("f/"+secretMark+"2", "f/"+secretMark+"1")
	s.router.Split("o/t")
	require.False(t, await(func(r *topologypb.WatchResponse) bool {
		return slices.ContainsFunc(r.Changes, func(c *topologypb.Change) bool {
			return bytes.Equal(c.GetRegion().GetMeta().GetStartKey(), boundOf("o/t"))
		})
	}))

	reader := s.As("blog").KV(client.Options{Keyspace: "vault"})
	_, err = scan(reader, client.Scan{})
	require.ErrorIs(t, err, client.ErrPermissionDenied)

	s.confirmed(s.access.Grant(s.ctx, readGrant("vault")))
	found, err := scan(reader, client.Scan{})
	require.NoError(t, err)
	require.Equal(t, keys, found)
	s.router.Split("o/u") // wakes the watch
	require.True(t, await(snapshot))

	s.confirmed(s.access.Revoke(s.ctx, readGrant("vault")))
	_, err = scan(reader, client.Scan{})
	require.ErrorIs(t, err, client.ErrPermissionDenied)
}

// trueRegions checks the two cases in which a placeholder would make requests fail: a gateway routes
// for all users, and a store of release 0.6.0 does not know placeholders.
func (s *foreignStory) trueRegions(t *testing.T) {
	getsPlaceholder := func(user string) bool {
		r, err := s.As(user).Scheduler().GetRegion(s.ctx, boundOf(s.vault+"Z"))
		require.NoError(t, err)
		return keyspace.IsPlaceholder(r.Meta.Id)
	}
	require.True(t, getsPlaceholder("blog"))
	require.False(t, getsPlaceholder("gateway"))

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.t.Cleanup(func() { _ = silent.Close() }) // nobody has accepted a connection

	pd := s.As("store").Scheduler()
	id, err := pd.AllocID(s.ctx, 1)
	require.NoError(t, err)
	older := &metapb.Store{Id: id, Address: silent.Addr().String()}
	extpb.Store(older).AddLevel(feature.Newest)
	extpb.Store(older).AddKind("transactional")
	require.NoError(t, pd.PutStore(s.ctx, older))
	require.False(t, getsPlaceholder("blog"))

	extpb.Store(older).AddServesPlaceholders(true)
	require.NoError(t, pd.PutStore(s.ctx, older))
	require.True(t, getsPlaceholder("blog"))
}
