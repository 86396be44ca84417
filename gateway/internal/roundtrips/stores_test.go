package roundtrips

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A store outlasts its processes.
type store struct {
	options              node.Options
	running              atomic.Pointer[node.Node] // the last one
	toStores, toGateways valve

	dropsProposals atomic.Bool
	dropped        atomic.Int64
}

func (c *cluster) addStore(t *testing.T, addr string) {
	config := node.DefaultConfig()
	config.Storage.DataDir, config.Storage.ReserveSpace, config.Storage.Engine = t.TempDir(), 0, "pebble"
	config.Storage.MemoryLimit = node.DefaultMemoryLimit(&config, 4)
	config.Server.Addr, config.Server.StatusAddr = addr, ""
	config.PD.Endpoints = []string{schedulerAddr}

	s := new(store)
	dial := func(ctx context.Context, to string) (net.Conn, error) {
		conn, err := c.dial(ctx, to)
		if other := c.storeAt(to); err == nil && other != nil && other != s {
			conn = s.toStores.wrap(context.Background(), other.toStores.wrap(context.Background(), conn))
		}
		return conn, err
	}
	s.options = node.Options{
		Config: config, Host: node.Host{Listen: c.listen, Dial: dial, FS: emptyDisk{vfs.NewMem()}}, NewRaft: s.newRaft,
	}
	c.stores = append(c.stores, s)
}

// storeAt returns nil if the address is not that of a store.
func (c *cluster) storeAt(addr string) *store {
	if i := slices.IndexFunc(c.stores, func(s *store) bool { return s.options.Config.Server.Addr == addr }); i >= 0 {
		return c.stores[i]
	}
	return nil
}

func (s *store) start(t *testing.T) {
	n, err := node.Start(context.Background(), s.options)
	require.NoError(t, err)
	s.running.Store(n)
}

// kill does nothing to a store that has ended.
func (s *store) kill(t *testing.T) { assert.NoError(t, s.running.Load().Kill(context.Background())) }

// stop transfers the leaders first.
func (s *store) stop(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	assert.NoError(t, s.running.Load().Close(ctx))
}

// emptyDisk is a file system that always has free space.
type emptyDisk struct{ vfs.FS }

func (emptyDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{TotalBytes: 1 << 40, AvailBytes: 1 << 40}, nil
}

// droppingRaft rejects single proposals, as Raft does when too many bytes are not committed.
type droppingRaft struct {
	*raft.Node
	store *store
}

func (s *store) newRaft(c raft.Config, storage raft.Storage) (peer.Raft, error) {
	n, err := raft.New(c, storage)
	return droppingRaft{n, s}, err
}

// Propose takes its time for a rejection, so that the next write is on its way by then.
func (r droppingRaft) Propose(data, context []byte) (index, term uint64, _ error) {
	if !r.store.dropsProposals.CompareAndSwap(true, false) {
		return r.Node.Propose(data, context)
	}

	pass(roundTrip)
	r.store.dropped.Add(1)
	return 0, 0, raft.ErrProposalDropped
}

var errNoLeader = errors.New("no store leads the region")

// administer sends a command to the store that leads the region of an encoded key.
func (c *cluster) administer(key []byte, command func(*node.Node, region.Ref, region.Progress) error) error {
	for _, s := range c.stores {
		n := s.running.Load()
		if p, found := n.Store().Progress(n.Store().RegionFor(key).GetId()); found && p.Leads && n.Ready() {
			return command(n, region.Ref{Region: p.Region.Id, Epoch: region.EpochOf(p.Region)}, p)
		}
	}
	return errNoLeader
}

// splitAt takes encoded keys of one region.
func (c *cluster) splitAt(ctx context.Context, borders ...[]byte) error {
	return c.administer(borders[0], func(n *node.Node, ref region.Ref, _ region.Progress) error {
		_, err := n.Store().Split(ctx, ref, borders)
		return err
	})
}

// transferLeader asks the leader of an encoded key's region to hand over to a store.
func (c *cluster) transferLeader(ctx context.Context, key []byte, to *store) error {
	return c.administer(key, func(n *node.Node, ref region.Ref, p region.Progress) error {
		_, err := n.Store().Admin(ctx, ref, &raft_cmdpb.AdminRequest{
			CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
			TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peer: region.PeerOn(p.Region, to.running.Load().StoreID())},
		})
		return err
	})
}
