package links

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

// Each region has one key. The stores lead the regions in turn, so each leads some of every group.
const (
	busyRegions  = 6 // are written all the time
	earlyRegions = 6 // hibernate until the cut begins
	lateRegions  = 18
	regions      = busyRegions + earlyRegions + lateRegions

	keyPrefix = "list/"
)

func keyOf(region int) string { return fmt.Sprintf("%s%02d", keyPrefix, region) }

type cluster struct {
	*process.Cluster
	t           *testing.T
	binary, dir string
	parties     map[party]server
}

type server struct {
	name   string // in findings
	role   *process.Role
	member *process.Member // nil unless it is a scheduler
}

func startCluster(t *testing.T) *cluster {
	binary, err := process.Binary()
	require.NoError(t, err)
	dir, err := os.MkdirTemp("", "flotilla-links-")
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("data and logs stay in %s", dir)
		} else {
			require.NoError(t, os.RemoveAll(dir))
		}
	})

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := &cluster{t: t, binary: binary, dir: dir}
	c.Cluster, err = process.StartCluster(ctx, process.ClusterOptions{Binary: binary, Dir: dir, Stores: 3, Schedulers: 3, StoreJunctions: true})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Kill() })

	var borders [][]byte
	for region := 1; region < regions; region++ {
		borders = append(borders, mvcc.EncodeKey([]byte(keyOf(region))))
	}
	require.NoError(t, c.Split(ctx, borders...))
	require.NoError(t, c.SpreadLeaders(ctx, regions))

	for range 2 {
		_, err := c.StartGateway(ctx)
		require.NoError(t, err)
	}
	return c
}

// chooseParties draws the stores and the followers. The gateway is always the first one.
func (c *cluster) chooseParties(random *rand.Rand) {
	first := c.Gateways[0]
	c.parties = map[party]server{gateway: {name: "gateway " + first.Address, role: first.Role}}

	for i, drawn := range random.Perm(len(c.Stores)) {
		role := c.Stores[drawn]
		s, err := role.StoreStatus(c.t.Context())
		require.NoError(c.t, err)
		c.parties[store+party(i)] = server{name: fmt.Sprint("store ", s.StoreID), role: role}
		c.t.Logf("store %d writes %s.log", s.StoreID, role.Name)
	}

	s := c.status(c.t.Context())
	require.NotEmpty(c.t, s.leader(), "no scheduler leads: %v", s)
	next := follower
	for _, drawn := range random.Perm(len(c.Members)) {
		m, part := c.Members[drawn], leader
		if m.Name != s.leader() {
			part = next
			next++
		}
		c.parties[part] = server{name: "scheduler " + m.Name, role: m.Role, member: m}
	}
}

// leaders returns the leading replica of each region, as the stores themselves report it.
func (c *cluster) leaders(ctx context.Context) (map[uint64]process.Region, error) {
	leaders := map[uint64]process.Region{}
	for _, role := range c.Stores {
		s, err := role.StoreStatus(ctx)
		if err != nil {
			return nil, err
		}
		for _, r := range s.Regions {
			if r.Leads && r.Term > leaders[r.ID].Term {
				leaders[r.ID] = r
			}
		}
	}
	return leaders, nil
}

func (c *cluster) hibernates() error {
	leaders, err := c.leaders(c.t.Context())
	if err != nil {
		return err
	}

	asleep := 0
	for _, r := range leaders {
		if r.Asleep {
			asleep++
		}
	}
	if asleep < regions-busyRegions {
		return fmt.Errorf("only %d regions hibernate", asleep)
	}
	return nil
}

// await waits for a condition that is too costly to check as often as package wait does.
func (c *cluster) await(what string, condition func() error) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	require.NoError(c.t, process.Poll(ctx, sampleInterval/2, condition), "waiting until %s", what)
}

func (c *cluster) schedulerFlag() string { return "--scheduler=" + strings.Join(c.Endpoints(), ",") }

// stateVariable keeps the state of backups and restores out of the user's home directory.
func (c *cluster) stateVariable() string { return "XDG_STATE_HOME=" + c.dir }

// run runs a command of the binary, and returns its output.
func (c *cluster) run(ctx context.Context, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, c.binary, args...)
	cmd.Env = append(os.Environ(), c.stateVariable())
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("flotilla %s: %w: %s%s", args[0], err, exit.Stderr, out)
	}
	return out, err
}
