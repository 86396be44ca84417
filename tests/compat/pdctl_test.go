package compat

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

// pdCtl runs PD's command-line tool against a cluster.
type pdCtl struct {
	*process.Cluster
	binary, url string
}

// TestPDCtl runs the commands of the pd-ctl that PD_CTL names. It was written for that of PD 8.1.
func TestPDCtl(t *testing.T) {
	requireBinary(t)
	p := &pdCtl{binary: os.Getenv("PD_CTL")}
	if p.binary == "" {
		t.Skip("SKIPPED: PD_CTL does not name a pd-ctl")
	}
	t.Parallel()
	p.Cluster = startMembers(t)
	p.url = "http://" + p.Endpoints()[0]
	t.Run("members", p.members) // from here on the tool talks to a follower
	t.Run("config", p.config)   // from here on only commands move regions
	t.Run("regions", p.regions)
	t.Run("operators", p.operators)
	t.Run("labels", p.labels)
	t.Run("hot", p.hot)
	t.Run("schedulers", p.schedulers)
	t.Run("stores", p.stores)
}

var space = regexp.MustCompile(`\s+`)

// run returns a command's output without white space. pd-ctl exits with 0 after most failures.
func (p *pdCtl) run(t *testing.T, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, p.binary, append([]string{"-u", p.url}, strings.Fields(command)...)...).CombinedOutput()
	require.NoError(t, err, "%s: %s", command, out)
	return space.ReplaceAllString(string(out), "")
}

// shows expects the output to match all patterns, whose spaces are ignored.
func (p *pdCtl) shows(t *testing.T, command string, patterns ...string) {
	t.Helper()
	out := p.run(t, command)
	for _, pattern := range patterns {
		require.Regexp(t, space.ReplaceAllString(pattern, ""), out, command)
	}
}

// awaits repeats a command until its output matches.
func (p *pdCtl) awaits(t *testing.T, command, pattern string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	wanted := regexp.MustCompile(space.ReplaceAllString(pattern, ""))
	require.NoError(t, process.Poll(ctx, 100*time.Millisecond, func() error {
		if out := p.run(t, command); !wanted.MatchString(out) {
			return fmt.Errorf("%s does not match %s", out, wanted)
		}
		return nil
	}), command)
}

func (p *pdCtl) does(t *testing.T, format string, args ...any) {
	t.Helper()
	p.shows(t, fmt.Sprintf(format, args...), "^Success!")
}

func decode[T any](t *testing.T, p *pdCtl, command string) (v T) {
	t.Helper()
	out := p.run(t, command)
	require.NoError(t, json.Unmarshal([]byte(out), &v), "%s: %s", command, out)
	return v
}

func (p *pdCtl) members(t *testing.T) {
	p.shows(t, "ping", `^time:`)
	p.shows(t, "cluster", `"id":\d+,"max_peer_count":3`)
	p.shows(t, "cluster status", `"is_initialized":true`)
	p.awaits(t, "health", `("health":true.*){3}`)
	p.shows(t, "tso 395181938313123110", `2017-10-0`, `logic:120102`)
	p.does(t, "log info")
	p.shows(t, "log loud", `\[400\].*log.level`)
	p.shows(t, "service-gc-safepoint", `"service_id":"gc_worker"`)
	p.shows(t, "service-gc-safepoint delete nobody", `\[404\].*nobody`)

	all := decode[admin.Members](t, p, "member").Members
	require.Len(t, all, 3)
	next := all[slices.IndexFunc(all, func(m *admin.Member) bool { return m.ClientURLs[0] != p.url })]
	p.does(t, "member leader resign")
	p.awaits(t, "member leader show", `"name"`)
	p.does(t, "member leader_priority %s 5", next.Name)
	p.awaits(t, "member leader transfer "+next.Name, "^Success!")
	p.awaits(t, "member leader show", `"name":"`+next.Name+`"`)
	p.awaits(t, "region", `"leader":{"id"`)
}

func (p *pdCtl) config(t *testing.T) {
	p.does(t, "config set enable-replica-checker false")
	p.does(t, "config set schedule.region-schedule-limit 7")
	p.does(t, "config set max-store-down-time 1h")
	p.does(t, "config set location-labels zone,host")
	p.shows(t, "config show", `"region-schedule-limit":7`, `"max-replicas":3`, `"location-labels":"zone,host"`)
	p.shows(t, "config show all", `"log":`, `"schedule":`)
	p.shows(t, "config show schedule", `"max-store-down-time":"1h0m0s"`)
	p.shows(t, "config show replication", `"location-labels":"zone,host"`)
	p.shows(t, "config show cluster-version", `^"\d+\.\d+\.\d+`)
	p.shows(t, "config set max-replicas 99", `\[400\].*max-replicas`)
	p.shows(t, "config set no-such-key 1", `\[400\].*no-such-key`)
	p.shows(t, "config placement-rules show", `\[404\].*Flotilla has no placement rules`)
	p.shows(t, "keyspace list", `"keyspaces"`)
}

// regionAt returns the region of a key, once it has a leader and no operator.
func (p *pdCtl) regionAt(t *testing.T, key string) admin.Region {
	t.Helper()
	p.awaits(t, "operator show", `^\[\]$`)
	p.awaits(t, "region key --format=raw "+key, `"leader":{"id"`)
	return decode[admin.Region](t, p, "region key --format=raw "+key)
}

// operates starts an operator and waits for its success.
func (p *pdCtl) operates(t *testing.T, kind string, region uint64, args ...any) {
	t.Helper()
	p.does(t, "operator add %s %d %s", kind, region, fmt.Sprintln(args...))
	p.awaits(t, fmt.Sprint("operator check ", region), `"name":"`+kind+`".*"status":"SUCCESS"`)
}

func (p *pdCtl) regions(t *testing.T) {
	for _, key := range []string{"b", "c", "d"} {
		p.operates(t, "split-region", p.regionAt(t, key).ID, fmt.Sprintf("--policy=usekey --keys=%x", key))
	}
	a, b, c := p.regionAt(t, "a"), p.regionAt(t, "b"), p.regionAt(t, "c")
	p.shows(t, "region", `^{"count":4,`)
	p.shows(t, "region scan", `^{"count":4,`)
	p.shows(t, fmt.Sprint("region ", b.ID), `"start_key":"62","end_key":"63"`)
	p.shows(t, "region key 6262", fmt.Sprintf(`^{"id":%d,`, b.ID))
	p.shows(t, "region keys 62 64", `^{"count":2,`)
	p.shows(t, "region keys --format=raw a z 3", `^{"count":3,`)
	p.shows(t, fmt.Sprint("region sibling ", b.ID), fmt.Sprintf(`\[{"id":%d,"start.*{"id":%d,"start`, a.ID, c.ID))
	p.shows(t, fmt.Sprint("region store ", b.Leader.StoreID), `^{"count":4,`)
	p.shows(t, "region range-holes", `^\[\]$`)
	for _, top := range []string{"topread", "topwrite", "topconfver", "topversion", "topsize", "topkeys"} {
		p.shows(t, "region "+top+" 2", `^{"count":2,`)
	}
	for _, check := range []string{"miss-peer", "extra-peer", "down-peer", "pending-peer", "learner-peer", "offline-peer"} {
		p.awaits(t, "region check "+check, `^{"count":0,`)
	}
	p.awaits(t, "region check empty-region", `^{"count":4,`)
	p.shows(t, "region check hist-size", `^\[{"start":0,"end":9,"count":4}\]$`)
	p.shows(t, "region check hist-keys", `"count":4`)
	p.shows(t, "region 999999", `\[404\].*not found`)
}

// places returns the stores of a region's followers, and the store without a replica.
func (p *pdCtl) places(t *testing.T, r admin.Region) (followers []uint64, spare uint64) {
	for _, s := range decode[struct {
		Stores []struct{ Store struct{ ID uint64 } }
	}](t, p, "store").Stores {
		switch id := s.Store.ID; {
		case !slices.ContainsFunc(r.Peers, func(p *admin.Peer) bool { return p.StoreID == id }):
			spare = id
		case id != r.Leader.StoreID:
			followers = append(followers, id)
		}
	}
	return followers, spare
}

func (p *pdCtl) operators(t *testing.T) {
	r := p.regionAt(t, "b")
	followers, spare := p.places(t, r)
	p.operates(t, "transfer-leader", r.ID, followers[0])
	require.Equal(t, followers[0], p.regionAt(t, "b").Leader.StoreID)
	p.operates(t, "add-peer", r.ID, spare)
	p.shows(t, "region check extra-peer", fmt.Sprintf(`^{"count":1,"regions":\[{"id":%d,`, r.ID))
	p.operates(t, "remove-peer", r.ID, spare)
	p.operates(t, "transfer-peer", r.ID, followers[1], spare)
	p.shows(t, fmt.Sprint("region store ", spare), `^{"count":1,`)
	p.operates(t, "transfer-region", r.ID, r.Leader.StoreID, followers[0], followers[1])
	p.shows(t, fmt.Sprint("region store ", spare), `^{"count":0,`)
	p.operates(t, "merge-region", p.regionAt(t, "c").ID, p.regionAt(t, "d").ID)
	p.shows(t, "region", `^{"count":3,`)
	p.does(t, "operator add scatter-region %d", r.ID)
	p.awaits(t, "operator show admin", `^\[\]$`)
	p.shows(t, "operator history 1", `"name":"merge-region"`)
	p.shows(t, fmt.Sprint("operator add add-learner ", r.ID, spare), `\[400\].*the operators are`)

	// A transfer to a store that is paused runs until it is canceled.
	r = p.regionAt(t, "b")
	followers, _ = p.places(t, r)
	address := decode[struct{ Store struct{ Address string } }](t, p, fmt.Sprint("store ", followers[0])).Store.Address
	store := p.Stores[slices.IndexFunc(p.Stores, func(s *process.Role) bool { return s.Address == address })]
	require.NoError(t, store.Pause())
	p.does(t, "operator add transfer-leader %d %d", r.ID, followers[0])
	p.shows(t, "operator show leader", `"status":"RUNNING"`)
	p.does(t, "operator remove %d", r.ID)
	p.shows(t, fmt.Sprint("operator check ", r.ID), `"status":"CANCEL"`)
	require.NoError(t, store.Resume())
}

func (p *pdCtl) labels(t *testing.T) {
	id := p.regionAt(t, "a").Leader.StoreID
	show := fmt.Sprint("store ", id)
	p.does(t, "store label %d zone=east rack=r1", id)
	p.shows(t, show, `{"key":"zone","value":"east"}`, `"rack"`, `"capacity":"[\d.]+.iB"`, `"uptime"`)
	p.shows(t, "label", `{"key":"rack","value":"r1"}`)
	p.shows(t, "label store zone east", `^{"count":1,`)
	p.shows(t, "label isolation", `^label-count:map\[\w+:\d`)
	p.does(t, "store label %d rack --delete", id)
	p.shows(t, show, `"labels":\[{"key":"zone","value":"east"}\]`)
	p.does(t, "store label %d host=h1 --rewrite", id)
	p.shows(t, show, `"labels":\[{"key":"host","value":"h1"}\]`)
}

func (p *pdCtl) hot(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	kv, err := client.Dial(ctx, p.Endpoints(), nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	done := make(chan struct{})
	defer func() { cancel(); <-done; kv.Close() }()
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; time.Sleep(5 * time.Millisecond) { //sleep: paces the load
			_ = kv.Put(ctx, []byte("b"), make([]byte, 1000)) // a failure only lowers the load
			_, _, _ = kv.Get(ctx, []byte("b"))
		}
	}()
	hot := fmt.Sprintf(`"as_leader":.*"region_id":%d,`, p.regionAt(t, "b").ID)
	p.awaits(t, "hot write", hot)
	p.awaits(t, "hot read", hot)
	p.shows(t, "hot read 999999", `\[404\].*999999`)
	p.shows(t, "hot store", `"bytes-write-rate":{[^}]*:[1-9]`, `"query-read-rate":{[^}]*:[1-9]`)
	p.awaits(t, "region topwrite 1", `"start_key":"62".*"written_bytes":[1-9]`)
}

func (p *pdCtl) schedulers(t *testing.T) {
	p.does(t, "config set enable-replica-checker true")
	p.shows(t, "scheduler show", "balance-leader-scheduler", "balance-region-scheduler", "balance-hot-region-scheduler")
	p.shows(t, "scheduler describe balance-region-scheduler", `"name":"balance-region-scheduler","status":"(normal|pending|scheduling)"`)
	p.does(t, "scheduler pause balance-leader-scheduler 600")
	p.shows(t, "scheduler show --status=paused -t", `^\[{"name":"balance-leader-scheduler",.*"resume_at":"2`)
	p.shows(t, "scheduler describe balance-leader-scheduler", `"status":"paused"`)
	p.does(t, "scheduler resume balance-leader-scheduler")
	p.shows(t, "scheduler show --status=paused", `^\[\]$`)
	p.does(t, "scheduler remove balance-region-scheduler")
	p.shows(t, "scheduler show --status=disabled", `^\["evict-leader-scheduler","grant-leader-scheduler","balance-region-scheduler"\]$`)
	p.does(t, "scheduler add balance-region-scheduler")
	p.shows(t, "scheduler config balance-leader-scheduler show", `"leader-schedule-limit":\d`)
	p.does(t, "scheduler config balance-hot-region-scheduler set hot-region-schedule-limit 3")
	p.shows(t, "scheduler config balance-hot-region-scheduler show", `"hot-region-schedule-limit":3`)
	p.shows(t, "scheduler add shuffle-leader-scheduler", `\[400\].*there is no scheduler`)

	r := p.regionAt(t, "a")
	leader := r.Leader.StoreID
	followers, _ := p.places(t, r)
	p.does(t, "scheduler add evict-leader-scheduler %d", leader)
	p.awaits(t, fmt.Sprint("store ", leader), `"leader_count":0`)
	p.does(t, "scheduler add evict-leader-scheduler %d", followers[0])
	p.does(t, "scheduler remove evict-leader-scheduler-%d", leader)
	p.shows(t, "scheduler config evict-leader-scheduler", fmt.Sprintf(`^{"store-id-ranges":{"%d":[^]]*\]}}$`, followers[0]))
	p.does(t, "scheduler config evict-leader-scheduler delete-store %d", followers[0])
	p.shows(t, "scheduler config evict-leader-scheduler", `\[404\]`)
	p.does(t, "scheduler add grant-leader-scheduler %d", leader)
	p.awaits(t, fmt.Sprint("store ", leader), `"leader_count":[1-9]`)
	p.does(t, "scheduler remove grant-leader-scheduler")
}

func (p *pdCtl) stores(t *testing.T) {
	id := p.regionAt(t, "a").Leader.StoreID
	p.shows(t, "store", `^{"count":4,`)
	p.does(t, "store limit all 100")
	p.does(t, "store limit %d 150 remove-peer", id)
	p.shows(t, "store limit", fmt.Sprintf(`"%d":{"add-peer":100,"remove-peer":150}`, id), `{"add-peer":100,"remove-peer":100}`)
	p.shows(t, fmt.Sprintf("store weight %d 2 2", id), `\[404\].*Flotilla has no store weights`)

	p.does(t, "config set enable-replica-checker false")
	p.awaits(t, "operator show", `^\[\]$`)
	id = p.regionAt(t, "a").Leader.StoreID
	p.does(t, "store delete %d", id)
	p.shows(t, "store --state Offline", fmt.Sprintf(`^{"count":1,.*"id":%d,`, id))
	p.does(t, "store cancel-delete %d", id)
	p.shows(t, "store check up", `^{"count":4,`)
	p.does(t, "config set enable-replica-checker true")
	p.does(t, "store delete addr %s", decode[struct{ Store struct{ Address string } }](t, p, fmt.Sprint("store ", id)).Store.Address)
	p.awaits(t, "store check tombstone", `^{"count":1,`)
	p.does(t, "store remove-tombstone")
	p.shows(t, "store --state Up,Offline,Tombstone", `^{"count":3,`)
}
