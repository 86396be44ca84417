package server_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
)

func apiOf(t *testing.T, s *server.Server) *admin.Client {
	web := network.HTTPClient(nil)
	t.Cleanup(web.CloseIdleConnections)
	return admin.NewClient("http://"+s.Addr(), web.Do)
}

// awaitMembers waits until s lists exactly these members, and all are healthy.
func awaitMembers(t *testing.T, s *server.Server, names ...string) {
	t.Helper()
	api := apiOf(t, s)
	wait.Passes(t, func(c *assert.CollectT) {
		list, err := api.MemberHealth(t.Context())
		require.NoError(c, err)
		var got []string
		for _, m := range list {
			require.True(c, m.Health, m.Name)
			got = append(got, m.Name)
		}
		require.ElementsMatch(c, names, got)
	})
}

func remove(t *testing.T, through *server.Server, name string) {
	t.Helper()
	api, tried := apiOf(t, through), false
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := api.RemoveMember(t.Context(), name)
		var refused *admin.Error
		gone := tried && errors.As(err, &refused) && refused.StatusCode == http.StatusNotFound
		if tried = true; !gone {
			require.NoError(c, err)
		}
	})
}

func rejected(t *testing.T, status int, text string, call func() error) {
	t.Helper()
	wait.Passes(t, func(c *assert.CollectT) {
		var refused *admin.Error
		require.ErrorAs(c, call(), &refused)
		require.Equal(c, status, refused.StatusCode, refused.Message)
		require.Contains(c, refused.Message, text)
	})
}

// ends waits until a member has ended because it is none.
func ends(t *testing.T, s *server.Server, text string) {
	t.Helper()
	select {
	case err := <-s.Done():
		require.ErrorAs(t, err, new(*server.NotMember))
		require.ErrorContains(t, err, text)
	case <-time.After(time.Minute):
		t.Fatal("the member keeps running")
	}
	stop(t, s)
}

// stopAll closes members together, because each takes a second. Their clean-ups check the errors.
func stopAll(servers ...*server.Server) {
	var closing sync.WaitGroup
	for _, s := range servers {
		closing.Go(func() { _ = s.Close(context.Background()) })
	}
	closing.Wait()
}

func joining(c server.Config, through *server.Server) server.Config {
	c.Join = "http://" + through.Addr()
	return c
}

func emptied(t *testing.T, c server.Config) server.Config {
	c.DataDir = t.TempDir()
	return c
}

func TestOneMemberGrowsAndShrinks(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := several(t, 3)
	alone := cs[0]
	alone.PeerURLs = ""
	first := start(t, alone)
	id := first.ClusterID()
	ends(t, start(t, joining(cs[1], first)), "restart it with --peer-urls")
	_, err := server.Start(t.Context(), server.Options{Config: cs[1]})
	require.ErrorContains(t, err, "start it with --join again", "it must not found a cluster")
	stop(t, first)

	// A join that ends after the request leaves a learner, which costs the majority nothing.
	first = start(t, cs[0])
	api := apiOf(t, first)
	request := admin.JoinRequest{Name: "s1", PeerURL: cs[1].PeerURLs, Format: 1}
	ask := func() error { _, err := api.Join(t.Context(), request); return err }
	rejected(t, http.StatusConflict, "run the newer release", ask)
	request.Format = feature.Format(feature.Floor)
	wait.Passes(t, func(c *assert.CollectT) { require.NoError(c, ask()) })
	_, err = server.Database(first).Put(t.Context(), "/probe", "")
	require.NoError(t, err)
	request.Name, request.PeerURL = "s2", cs[2].PeerURLs
	rejected(t, http.StatusServiceUnavailable, "member s1 is joining", ask)

	second := start(t, joining(cs[1], first))
	awaitMembers(t, first, "s0", "s1")
	third := start(t, joining(cs[2], second)) // through a follower
	awaitMembers(t, third, "s0", "s1", "s2")
	require.Equal(t, id, third.ClusterID())
	require.Equal(t, "flotilla scheduler, format 9\n", ident(t, cs[2].DataDir))
	require.NoFileExists(t, filepath.Join(cs[2].DataDir, "JOINING"))
	wait.Passes(t, func(c *assert.CollectT) {
		list, _, err := apiOf(t, third).Members(t.Context())
		require.NoError(c, err)
		i := slices.IndexFunc(list.Members, func(m *admin.Member) bool { return m.Name == "s0" })
		require.Equal(c, []string{cs[0].PeerURLs}, list.Members[i].PeerURLs)
	})

	// The first member's flags name no other member.
	stop(t, first)
	_, err = server.Start(t.Context(), server.Options{Config: alone})
	require.ErrorContains(t, err, "cluster has other members")
	lost := emptied(t, cs[0])
	lost.ElectionInterval, lost.Lease = quantity.Duration(30*time.Second), 60 // so long it waits for calls
	ends(t, start(t, lost), "other members call its peer port")

	rejected(t, http.StatusConflict, "no majority would be left", func() error {
		_, err := apiOf(t, second).RemoveMember(t.Context(), "s2")
		return err
	})
	remove(t, second, "s0")
	ends(t, start(t, cs[0]), "was removed")
	leader, last, name := second, third, "s1"
	if third.Leading() {
		leader, last, name = third, second, "s2"
	}
	remove(t, last, name)
	ends(t, leader, "was removed")
	name = map[*server.Server]string{second: "s1", third: "s2"}[last]
	awaitMembers(t, last, name)
	rejected(t, http.StatusConflict, "the last member", func() error {
		_, err := apiOf(t, last).RemoveMember(t.Context(), name)
		return err
	})
}

// The first release began with a majority of initial-cluster.
func TestAMajorityBeginsWithoutTheOthers(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := three(t)
	a, b := start(t, cs[0]), start(t, cs[1])
	wait.Passes(t, func(c *assert.CollectT) { require.True(c, a.Leading() || b.Leading()) })
	c := start(t, cs[2])
	awaitMembers(t, c, "s0", "s1", "s2")
	stopAll(a, b, c)
}

// Two founders have lost their disks, and the third is down. Only a member that joined later has the data.
func TestAnEmptiedMajorityDoesNotBeginBesideALaterMember(t *testing.T) {
	t.Parallel()
	cs := three(t)
	cs[0].ElectionInterval = quantity.Duration(100 * time.Millisecond)
	first := start(t, cs[0])
	call, err := http.NewRequestWithContext(t.Context(), http.MethodGet, cs[0].PeerURLs+"/raft/stream/message/1", nil)
	require.NoError(t, err)
	call.Header.Set("X-PeerURLs", "http://127.0.0.1:1") // the caller's, as etcd sends them
	call.Close = true
	resp, err := network.HTTPClient(nil).Do(call)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	start(t, cs[1])
	ends(t, first, "a member that joined later")
}

func TestLostDiskIsReplaced(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := three(t)
	a, b, c := start(t, cs[0]), start(t, cs[1]), start(t, cs[2])
	awaitMembers(t, a, "s0", "s1", "s2")
	id := a.ClusterID()
	stopAll(a, b, c)

	// Two of three lose their disks while the third is down: they are a majority, and wait for it.
	lost := []server.Config{emptied(t, cs[1]), emptied(t, cs[2])}
	patient := func(c server.Config) server.Config {
		c.ElectionInterval, c.Lease = quantity.Duration(30*time.Second), 60
		return c
	}
	b, c = start(t, patient(lost[0])), start(t, patient(lost[1]))
	require.Never(t, func() bool {
		_, err := os.Stat(filepath.Join(lost[0].DataDir, "etcd"))
		return err == nil
	}, 300*time.Millisecond, 10*time.Millisecond)
	a = start(t, cs[0])
	ends(t, b, "flotilla member remove s1")
	ends(t, c, "flotilla member remove s2")

	b = start(t, cs[1])
	ends(t, start(t, joining(lost[1], a)), "flotilla member remove s2")
	remove(t, b, "s2")
	var writers sync.WaitGroup
	for range 1000 { // more than etcd keeps of its log: the new member needs a snapshot
		writers.Go(func() { _, _ = server.Database(a).Put(t.Context(), "/filler", "") })
	}
	writers.Wait()
	c = start(t, joining(lost[1], a))
	awaitMembers(t, c, "s0", "s1", "s2")
	require.Equal(t, id, c.ClusterID())

	// It votes, and a restart does not join again.
	stop(t, c)
	c = start(t, joining(lost[1], a))
	stop(t, a)
	remove(t, c, "s0")
	awaitMembers(t, b, "s1", "s2")
	stopAll(b, c)
}

func TestJoinWhileAnotherMemberIsRemoved(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs := several(t, 2)
	first := start(t, cs[0])
	awaitMembers(t, first, "s0")

	// The first response names a member that has left by the time it arrives.
	api := apiOf(t, first)
	var outdated sync.Once
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var req admin.JoinRequest
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&req))
		joined, err := api.Join(r.Context(), req)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		outdated.Do(func() { joined.InitialCluster += ",gone=http://" + first.Addr() })
		assert.NoError(t, json.NewEncoder(w).Encode(joined))
	}))
	defer relay.Close()

	cs[1].Join = relay.URL
	second := start(t, cs[1])
	awaitMembers(t, first, "s0", "s1")
	stopAll(first, second)
}
