package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// saveDisk copies the directory of a store that is closed; the answer puts it back.
func (c *cluster) saveDisk(i int) (restore func()) { return c.save(c.configs[i].Storage.DataDir) }

func (c *cluster) save(dir string) (restore func()) {
	c.t.Helper()
	saved := c.t.TempDir()
	require.NoError(c.t, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		require.NoError(c.t, os.RemoveAll(dir))
		require.NoError(c.t, os.CopyFS(dir, os.DirFS(saved)))
	}
}

// write puts some rows and gets all that were written until now.
func (c *cluster) write(written *int) {
	c.t.Helper()
	k, ctx := c.client(), c.t.Context()
	for range 20 {
		require.NoError(c.t, k.Put(ctx, fmt.Appendf(nil, "k%d", *written), []byte("v")))
		*written++
	}
	for i := range *written {
		_, found, err := k.Get(ctx, fmt.Appendf(nil, "k%d", i))
		require.NoError(c.t, err)
		require.True(c.t, found, "row %d", i)
	}
}

// outOfService names the stores whose replica is.
func (c *cluster) outOfService() (stores []int) {
	for i, n := range c.nodes {
		for _, r := range n.Store().Status().Regions {
			if r.Quarantined != "" {
				stores = append(stores, i)
			}
		}
	}
	return stores
}

func (c *cluster) awaitReplaced() {
	c.t.Helper()
	wait.Until(c.t, "the old replica is replaced", func() bool {
		return len(c.outOfService()) == 0 && !slices.ContainsFunc(c.nodes, func(n *Node) bool {
			regions := n.Store().Regions()
			return len(regions) != 1 || len(regions[0].Peers) != 3
		})
	})
}

// Healthy stores are trusted by a scheduler that was set back itself, and knows less of them
// than is true.
func TestAnOlderSchedulerTrustsItsStores(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	written := 0
	c.write(&written)
	c.closeStores()
	c.closeScheduler()
	restore := c.save(c.scheduler.DataDir)
	for range 2 {
		c.startScheduler()
		c.startStores()
		c.awaitReady()
		require.Empty(t, c.outOfService())
		c.write(&written)
		c.closeStores()
		c.closeScheduler()
		restore()
	}
}

// A store whose disk is set back starts, and its replica is replaced; as often as that
// happens. The other stores, and all of them after an ordinary restart, are trusted.
func TestAnOlderDiskIsKnown(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	written := 0
	c.write(&written)
	c.closeStores()
	restore := c.saveDisk(2)
	for range 2 {
		c.startStores()
		c.awaitReady()
		require.Empty(t, c.outOfService())
		c.write(&written)
		c.closeStores()
		restore()

		c.startStores()
		require.Equal(t, []int{2}, c.outOfService())
		c.write(&written)
		c.awaitReplaced()
		c.write(&written)
		c.closeStores()
	}
	c.startStores()
	c.awaitReady()
	require.Empty(t, c.outOfService(), "the new replica is trusted")
}

// A store that could not ask whether its disk is older ends when it hears of it, and its
// next start knows.
func TestAnOlderDiskIsKnownLate(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	written := 0
	c.write(&written)
	c.closeStores()
	restore := c.saveDisk(2)
	c.startStores()
	c.awaitReady()
	c.write(&written)
	c.closeStores()
	c.closeScheduler()
	restore()

	c.startStores()
	require.Empty(t, c.outOfService())
	old := c.nodes[2]
	c.startScheduler()
	select {
	case err := <-old.Done():
		require.ErrorAs(t, err, new(*OldDisk))
	case <-time.After(patience):
		t.Fatal("the store goes on")
	}
	c.closeStores()
	c.startStores()
	require.Equal(t, []int{2}, c.outOfService())
	c.awaitReplaced()
	c.write(&written)
}

// A heartbeat may reach the scheduler before the store that has served without it compares
// its disk with what the scheduler knows.
func TestHeartbeatsDoNotMakeADiskOlder(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	written := 0
	c.write(&written)
	c.closeStores()
	c.closeScheduler()
	c.startStores()
	c.write(&written)
	n := c.nodes[0]
	report := func() uint64 {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		stats := &pdpb.StoreStats{StoreId: n.StoreID()}
		require.Error(t, n.reports.StoreHeartbeat(ctx, stats))
		return extpb.StoreStats(stats).Position()
	}
	require.Zero(t, report())
	c.startScheduler()
	c.awaitReady()
	require.Positive(t, report())
}

// All disks were set back: nothing is served until somebody accepts what that loses.
func TestOlderDisksAreAccepted(t *testing.T) {
	c := newCluster(t)
	c.awaitReady()
	written := 0
	c.write(&written)
	c.closeStores()
	kept := written
	restore := []func(){c.saveDisk(0), c.saveDisk(1), c.saveDisk(2)}
	c.startStores()
	c.awaitReady()
	c.write(&written)
	c.closeStores()
	for _, back := range restore {
		back()
	}
	c.startStores()
	require.Equal(t, []int{0, 1, 2}, c.outOfService())

	since := c.since(0)
	ask := func(body string) (stage string) {
		response, err := http.Post("http://"+c.server.Addr()+"/pd/api/v1/admin/unsafe/remove-failed-stores", "application/json", strings.NewReader(body))
		require.NoError(t, err)
		defer response.Body.Close()
		var answer struct{ Stage string }
		require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
		return answer.Stage
	}
	require.Empty(t, ask(`{"stores":[]}`), "that may be a slip")
	wait.Until(t, "the request gets a response", func() bool { return ask(`{"stores":[],"old_copies":true}`) != "" })
	c.awaitReplaced()
	c.write(&kept)
	require.Greater(t, c.since(0), since, "watches must learn of the loss")
}

func TestPositionFile(t *testing.T) {
	d := openNew(t)
	require.NoError(t, d.claim(sample))
	p, err := d.position()
	require.NoError(t, err)
	require.Zero(t, p, "a disk without the file is healthy")
	want := position{offset: 12, missed: 1<<64 - 1}
	require.NoError(t, d.notePosition(want))
	p, err = d.position()
	require.NoError(t, err)
	require.Equal(t, want, p)
	require.NoError(t, os.WriteFile(d.Join(positionFile), []byte("flotilla position, format 1\noffset 1\n"), 0o600))
	_, err = d.position()
	require.True(t, errors.As(err, new(*datadir.Damaged)), err)
}
