package server_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// movedTo returns c with another peer URL. The election interval decides how long the member tries
// to record it.
func movedTo(c server.Config, url string, election time.Duration) server.Config {
	c.PeerURLs, c.ElectionInterval, c.Lease = url, quantity.Duration(election), 6
	return c
}

// awaitPeerURLs waits until s lists the members at the peer URLs of cs.
func awaitPeerURLs(t *testing.T, s *server.Server, cs []server.Config) {
	t.Helper()
	want, api := make(map[string]string), apiOf(t, s)
	for _, c := range cs {
		want[c.Name] = c.PeerURLs
	}
	wait.Passes(t, func(c *assert.CollectT) {
		list, _, err := api.Members(t.Context())
		require.NoError(c, err)
		got := make(map[string]string)
		for _, m := range list.Members {
			got[m.Name] = strings.Join(m.PeerURLs, ",")
		}
		require.Equal(c, want, got)
	})
}

// allocate returns the cluster's id, a new id and a new timestamp.
func allocate(t *testing.T, endpoints []string) (cluster, id uint64, ts int64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := client.New(ctx, endpoints, client.Options{})
	require.NoError(t, err)
	defer c.Close()
	id, err = c.AllocID(ctx, 1)
	require.NoError(t, err)
	physical, logical, err := c.GetTS(ctx)
	require.NoError(t, err)
	return c.ClusterID(), id, physical<<18 | logical
}

func TestMembersMoveOneAtATimeAndThenAllAtOnce(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs, places := three(t), several(t, 3)
	servers, endpoints := startAll(t, cs)
	awaitMembers(t, servers[0], "s0", "s1", "s2")
	for i := range cs {
		stop(t, servers[i])
		cs[i].PeerURLs = places[i].PeerURLs
		servers[i] = start(t, movedTo(cs[i], cs[i].PeerURLs, 4*time.Second))
		endpoints[i] = servers[i].Addr()
		awaitMembers(t, servers[i], "s0", "s1", "s2")
		awaitPeerURLs(t, servers[i], cs)
	}
	cluster, id, ts := allocate(t, endpoints)
	stopAll(servers...)

	// The logs still hold the earlier moves. Two members get the addresses of others.
	urls, list := []string{cs[1].PeerURLs, cs[2].PeerURLs, several(t, 1)[0].PeerURLs}, []string(nil)
	for i := range cs {
		cs[i].PeerURLs, list = urls[i], append(list, cs[i].Name+"="+urls[i])
	}
	moved := slices.Clone(cs)
	for i := range moved {
		moved[i].MovedMembers = strings.Join(list, ",")
	}
	misspelt := moved[0]
	misspelt.MovedMembers = strings.Replace(misspelt.MovedMembers, "s1=", "sl=", 1)
	require.ErrorContains(t, failure(t, start(t, misspelt)), `the cluster has no member "sl"`)

	servers, endpoints = startAll(t, moved[:2])
	sameCluster, laterID, laterTS := allocate(t, endpoints)
	require.Equal(t, cluster, sameCluster)
	require.Greater(t, laterID, id)
	require.Greater(t, laterTS, ts)
	last := start(t, moved[2])
	awaitMembers(t, last, "s0", "s1", "s2")
	awaitPeerURLs(t, last, cs)
	stopAll(append(servers, last)...)
}

// failure waits until a member has ended, and returns the reason.
func failure(t *testing.T, s *server.Server) (err error) {
	t.Helper()
	select {
	case err = <-s.Done():
	case <-time.After(time.Minute):
		t.Fatal("the member keeps running")
	}
	stop(t, s)
	return err
}

func TestAMoveThatCannotBeRecordedIsRefused(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs, places := three(t), several(t, 2)
	servers, _ := startAll(t, cs)
	awaitMembers(t, servers[0], "s0", "s1", "s2")
	refused := func(c server.Config, url string) {
		t.Helper()
		s := start(t, c)
		err := failure(t, s)
		require.ErrorAs(t, err, new(*server.NotMember))
		require.ErrorContains(t, err, cs[0].PeerURLs)
		require.ErrorContains(t, err, url)
		require.Zero(t, s.ClusterID(), "it has never been ready")
	}

	// The others answer, but nobody listens at the advertised URL.
	stop(t, servers[0])
	unreachable := movedTo(cs[0], places[0].PeerURLs, 100*time.Millisecond)
	unreachable.AdvertisePeerURLs = places[1].PeerURLs
	refused(unreachable, places[1].PeerURLs)
	awaitPeerURLs(t, servers[1], cs)

	// The others are down.
	stopAll(servers...)
	refused(movedTo(cs[0], places[0].PeerURLs, 100*time.Millisecond), places[0].PeerURLs)
}

func TestMovedMembersIsChecked(t *testing.T) {
	for list, why := range map[string]string{
		"a=http://127.0.0.1:1,b":                      "is not name=url",
		"a=http://127.0.0.1:1,b=127.0.0.1:2":          "is not like http://host:port",
		"a=http://127.0.0.1:1,b=http://127.0.0.1:1/":  "two members at one URL",
		"a=http://127.0.0.1:1,b=http://127.0.0.1:2//": "is not like http://host:port",
		"a=http://127.0.0.1:1,a=http://127.0.0.1:2":   "twice",
		"b=http://127.0.0.1:2":                        "must list this member",
		"a=http://127.0.0.1:3,b=http://127.0.0.1:2":   "must list this member",
		"a=http://127.0.0.1:1/,b=http://127.0.0.1:2/": "holds no data",
	} {
		c := config(t.TempDir())
		c.Name, c.PeerURLs, c.MovedMembers = "a", "http://127.0.0.1:1", list
		err := c.Validate()
		require.ErrorAs(t, err, new(*complaint.Bad), list)
		require.ErrorContains(t, err, why, list)
	}
}

func TestTheLastMemberKnowsNoLeader(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	servers, _ := startAll(t, three(t))
	awaitMembers(t, servers[0], "s0", "s1", "s2")
	var follower *server.Server
	wait.Passes(t, func(c *assert.CollectT) {
		i := slices.IndexFunc(servers, (*server.Server).Leading)
		require.GreaterOrEqual(c, i, 0)
		follower = servers[(i+1)%3]
	})
	for _, s := range servers {
		if s != follower {
			server.Etcd(s).HardStop() // without a handover, so the leader key stays
		}
	}
	pd, api := dialPD(t, follower.Addr()), apiOf(t, follower)
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := pd.GetMembers(t.Context(), &pdpb.GetMembersRequest{})
		require.ErrorContains(c, err, "no leader")
	})
	for _, route := range []string{"members", "stores"} { // its own, and a forwarded one
		rejected(t, http.StatusServiceUnavailable, "a majority of the members must run", func() error {
			_, err := api.Do(t.Context(), http.MethodGet, "/pd/api/v1/"+route, nil, new(admin.Members))
			return err
		})
	}
}
