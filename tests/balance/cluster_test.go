package balance_test

import (
	"context"
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/tests/process"
)

var (
	logs     = flag.String("logs", "", "keep the directories and logs of the processes under this directory")
	patience = flag.Duration("patience", 3*time.Minute, "how long to wait for what has no goal of time")
)

const (
	lookEvery = 200 * time.Millisecond
	maxStores = 7
)

// cluster is a scheduler and stores. Its methods belong to the test's goroutine.
type cluster struct {
	t           *testing.T
	binary, dir string
	offset      int
	scheduler   *process.Role            // the one that the test asks
	members     []*process.Member        // nil with one scheduler
	endpoints   []string                 // of all schedulers
	stores      map[uint64]*process.Role // that run, by id
	started     int
	api         *admin.Client
	db          *client.Client
	moves       *moves // nil until watch
}

// start starts a scheduler with settings, each of the form section.key=value.
func start(t *testing.T, settings ...string) *cluster {
	c := newCluster(t)
	c.startScheduler(settings...)
	c.ask(c.scheduler)
	return c
}

// startMembers starts three schedulers.
func startMembers(t *testing.T) *cluster {
	c := newCluster(t)
	require.NoError(t, os.MkdirAll(c.dir, 0o755))
	members, err := process.StartCluster(t.Context(), process.ClusterOptions{Binary: c.binary, Dir: c.dir, Schedulers: 3, Replicas: 3})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, members.Kill()) })
	c.members, c.endpoints = members.Members, members.Endpoints()
	c.ask(members.Scheduler)
	return c
}

// ask directs the test's requests to a scheduler.
func (c *cluster) ask(scheduler *process.Role) {
	c.scheduler, c.api = scheduler, admin.NewClient("http://"+scheduler.Address, http.DefaultClient.Do)
}

func newCluster(t *testing.T) *cluster {
	if os.Getenv(process.BinaryVariable) == "" {
		t.Skipf("SKIPPED: %s does not name a binary; `make campaign NAME=balance` runs this", process.BinaryVariable)
	}
	c := &cluster{t: t, dir: t.TempDir(), stores: map[uint64]*process.Role{}}
	if *logs != "" {
		c.dir = filepath.Join(*logs, t.Name())
		require.NoDirExists(t, c.dir)
	}
	var err error
	c.binary, err = process.Binary()
	require.NoError(t, err)
	c.offset, err = process.FreeOffset(maxStores)
	require.NoError(t, err)
	return c
}

func (c *cluster) startScheduler(settings ...string) {
	r := &process.Role{Address: process.Loopback(process.SchedulerPort + c.offset), Status: process.Loopback(process.SchedulerPort + 2 + c.offset)}
	c.run(r, "scheduler", []string{"scheduler"}, append(settings,
		"data-dir="+filepath.Join(c.dir, "scheduler"), "client-urls=http://"+r.Address, "status-addr="+r.Status))
	c.scheduler, c.endpoints = r, []string{r.Address}
}

// addStores starts n stores with settings, and returns their ids.
func (c *cluster) addStores(n int, settings ...string) (ids []uint64) {
	var roles []*process.Role
	for range n {
		r := &process.Role{Address: process.Loopback(process.StorePort + c.offset + c.started), Status: process.Loopback(process.StatusPort + c.offset + c.started)}
		c.started++
		name := fmt.Sprint("store-", c.started)
		c.run(r, name, []string{"store", "--scheduler", strings.Join(c.endpoints, ","), "--addr", r.Address, "--status-addr", r.Status},
			append(slices.Clip(settings), "storage.data-dir="+filepath.Join(c.dir, name), "storage.memory-limit=512MiB"))
		roles = append(roles, r)
	}
	for _, r := range roles {
		var status process.StoreStatus
		c.await(r.Name+" has an id", func() (err error) {
			if status, err = r.StoreStatus(c.t.Context()); err == nil && status.StoreID == 0 {
				err = errors.New("it is starting")
			}
			return err
		})
		c.stores[status.StoreID], ids = r, append(ids, status.StoreID)
	}
	return ids
}

func (c *cluster) run(r *process.Role, name string, args, settings []string) {
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	p, err := process.Start(process.Command{Name: name, Dir: c.dir, Path: c.binary, Args: args})
	require.NoError(c.t, err)
	r.Process = p
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("the log of %s ends with:\n%s", name, p.Tail(8))
		}
		require.NoError(c.t, p.Kill())
	})
}

// connect makes the cluster one of raw keys. It needs as many stores as replicas.
func (c *cluster) connect() {
	ctx, cancel := context.WithTimeout(c.t.Context(), *patience)
	defer cancel()
	for _, r := range c.stores {
		require.NoError(c.t, r.WaitReady(ctx))
	}
	var err error
	c.db, err = client.Dial(ctx, c.endpoints, nil, client.Options{RawOnly: true, Silence: 20 * time.Second}) // leaders move all the time
	require.NoError(c.t, err)
	c.t.Cleanup(c.db.Close)
	require.NoError(c.t, c.db.Put(ctx, []byte("first"), []byte("1")))
}

// set changes a setting of the running scheduler.
func (c *cluster) set(key string, value any) {
	_, err := c.api.Do(c.t.Context(), http.MethodPost, "/pd/api/v1/config", map[string]any{key: value}, nil)
	require.NoError(c.t, err)
}

// await polls until the condition returns nil, and returns how long that took.
func (c *cluster) await(what string, condition func() error) time.Duration {
	c.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), *patience)
	defer cancel()
	require.NoError(c.t, process.Poll(ctx, lookEvery, condition), "waiting until %s", what)
	return time.Since(began)
}

// regions returns all regions in key order, and notes their moves.
func (c *cluster) regions() []*admin.Region {
	running, _, err := c.api.Operators(c.t.Context())
	require.NoError(c.t, err)
	list, _, err := c.api.Regions(c.t.Context(), nil, admin.MaxRegions)
	require.NoError(c.t, err)
	require.NotEmpty(c.t, list.Regions, "every check of all regions would pass")
	if c.moves != nil {
		c.moves.note(list.Regions, running)
	}
	return list.Regions
}

// settled returns an error unless every region has a leader and three healthy voters on running
// stores, and no operator runs.
func (c *cluster) settled(regions []*admin.Region) error {
	for _, r := range regions {
		voters := 0
		for _, p := range r.Peers {
			if p.RoleName == "Voter" && c.stores[p.StoreID] != nil {
				voters++
			}
		}
		if r.Leader == nil || c.stores[r.Leader.StoreID] == nil || len(r.Peers) != 3 || voters != 3 || len(r.PendingPeers) > 0 {
			return fmt.Errorf("region %d is on stores %v, with %d running voters, %d pending, leader %v", r.ID, storesOf(r), voters, len(r.PendingPeers), r.Leader)
		}
	}
	running, _, err := c.api.Operators(c.t.Context())
	if err == nil && len(running) > 0 {
		err = fmt.Errorf("%d operators run, such as %+v", len(running), running[0])
	}
	return err
}

func (c *cluster) awaitSettled(what string) time.Duration {
	c.t.Helper()
	return c.await(what, func() error { return c.settled(c.regions()) })
}

// operate runs an operator to its end.
func (c *cluster) operate(req admin.OperatorRequest) {
	c.t.Helper()
	c.await(req.Name+" is accepted", func() error {
		_, _, err := c.api.AddOperator(c.t.Context(), req)
		if err != nil && strings.Contains(err.Error(), "already in the requested state") {
			return nil
		}
		return err
	})
	c.awaitSettled(req.Name + " has ended")
}

// split splits every region before each of its ranges whose number is a multiple of step and below n.
func (c *cluster) split(n, step int) {
	c.awaitSettled("regions can be split")
	regions := c.regions()
	for i, r := range regions {
		end, keys := n, []string(nil)
		if i+1 < len(regions) {
			end = c.rangeOf(regions[i+1])
		}
		for at := c.rangeOf(r) + step; at < end; at += step {
			keys = append(keys, hex.EncodeToString(key(at, "")))
		}
		c.operate(admin.OperatorRequest{Name: "split-region", Region: r.ID, Keys: keys})
	}
	c.await("the regions are split", func() error {
		regions := c.regions()
		if len(regions) != n/step {
			return fmt.Errorf("there are %d regions", len(regions))
		}
		return c.settled(regions)
	})
}

// key returns a key in one of the numbered ranges into which the tests split the key space.
func key(inRange int, name string) []byte { return fmt.Appendf(nil, "r%04d/%s", inRange, name) }

// rangeOf returns the number of a region's first range.
func (c *cluster) rangeOf(r *admin.Region) (n int) {
	start, err := hex.DecodeString(r.StartKey)
	if err == nil && len(start) > 0 {
		_, err = fmt.Sscanf(string(start), "r%d/", &n)
	}
	require.NoError(c.t, err, "region %d", r.ID)
	return n
}

func storesOf(r *admin.Region) (ids []uint64) {
	for _, p := range r.Peers {
		ids = append(ids, p.StoreID)
	}
	slices.Sort(ids)
	return ids
}
