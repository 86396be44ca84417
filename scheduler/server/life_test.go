//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// victimDir makes the test binary run a scheduler until it is killed.
const victimDir = "FLOTILLA_TEST_VICTIM_DIR"

// victimLease is the lease of that scheduler, in seconds: longer than any start takes.
const victimLease = 60

var seed = flag.Uint64("seed", uint64(time.Now().UnixNano()), "of the random moments")

func TestMain(m *testing.M) {
	if dir := os.Getenv(victimDir); dir != "" {
		c := config(dir)
		c.Lease = victimLease
		s, err := server.Start(context.Background(), server.Options{Config: c})
		if err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
		fmt.Println("ready", s.Addr())
		select {}
	}
	// The parallel tests mostly wait for elections. Those that start processes are not among
	// them, because a child holds the locks of all data directories for a moment.
	_ = flag.Set("test.parallel", "6") // the command line is read later
	// etcd's peer port leaves a connection behind for a while.
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("net/http.(*connReader).abortPendingRead"),
		goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"),
		// The connections between members of a group end when the other side does.
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"))
}

func draw(t *testing.T, r *rig, count uint32) uint64 {
	t.Helper()
	ts, err := tryDraw(t, r, count)
	require.NoError(t, err)
	return ts
}

func tryDraw(t *testing.T, r *rig, count uint32) (uint64, error) {
	t.Helper()
	stream, err := r.pd.Tso(t.Context())
	require.NoError(t, err)
	require.NoError(t, stream.Send(&pdpb.TsoRequest{Header: r.header, Count: count}))
	resp, err := stream.Recv()
	if err != nil {
		return 0, err
	}
	require.NoError(t, stream.CloseSend())
	return uint64(resp.Timestamp.Physical)<<18 | uint64(resp.Timestamp.Logical), nil
}

// A scheduler that takes over a cluster whose own is lost: nothing is given twice, and
// regions come back although not all of their stores do.
func TestRecoveredClusterGoesOn(t *testing.T) {
	lost := newRig(t, config(t.TempDir()))
	region := lost.bootstrap(t)
	id, ts := lost.allocID(t), draw(t, lost, 1000)
	stop(t, lost.Server)

	c := config(t.TempDir())
	c.RecoverClusterID = lost.ClusterID()
	r := newRig(t, c)
	require.Equal(t, lost.ClusterID(), r.ClusterID())
	require.Greater(t, r.allocID(t), id)
	_, err := tryDraw(t, r, 1)
	require.ErrorContains(t, err, "before the first store has registered")

	register := func(store, knows uint64) {
		t.Helper()
		put, err := r.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: r.header, Store: &metapb.Store{
			Id: store, Address: fmt.Sprint(inventedStore, store), XXX_unrecognized: kind.AppendTimestamp(nil, knows),
		}})
		require.NoError(t, err)
		require.Nil(t, put.Header.Error)
	}
	beat := func(store uint64) string {
		t.Helper()
		resp, err := r.pd.StoreHeartbeat(t.Context(), &pdpb.StoreHeartbeatRequest{Header: r.header, Stats: &pdpb.StoreStats{StoreId: store}})
		require.NoError(t, err)
		return resp.Header.GetError().GetMessage()
	}
	leader, other := region.Peers[0].StoreId, region.Peers[1].StoreId
	register(leader, ts)
	require.Greater(t, draw(t, r, 1), ts)
	r.split(t, region) // names all three stores
	r.requireDown(t, region.Peers[1:]...)
	require.Empty(t, beat(leader))
	require.Contains(t, beat(other), "not found", "it is to register")
	ahead := ts + uint64(time.Hour.Milliseconds())<<18 // the clock of the lost scheduler was wrong
	register(other, ahead)
	require.Greater(t, draw(t, r, 1), ahead)
	register(other, 2*ahead-ts)
	require.Less(t, draw(t, r, 1), 2*ahead-ts, "that is no timestamp of a lost scheduler: the store was registered")
	require.Empty(t, beat(other))
	r.requireDown(t, region.Peers[2])

	stop(t, r.Server)
	again := newRig(t, c) // the key may stay in the configuration
	require.Equal(t, lost.ClusterID(), again.ClusterID())
	again.requireDown(t, region.Peers[2])
	found, err := again.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: again.header, RegionKey: []byte("k")})
	require.NoError(t, err)
	require.Equal(t, region.Id, found.Region.GetId())
	stop(t, again.Server)

	c.RecoverClusterID++
	_, err = server.Start(t.Context(), server.Options{Config: c})
	require.ErrorContains(t, err, "give an empty one")
}

func TestASurvivorGivesNoTimestampBeforeItHasHeardAStore(t *testing.T) {
	c := config(t.TempDir())
	before := newRig(t, c)
	id := before.bootstrap(t).Peers[0].StoreId
	ahead := draw(t, before, 1) + uint64(time.Hour.Milliseconds())<<18 // only the lost members knew of it
	stop(t, before.Server)

	recovery := &survivor.Request{Cluster: before.ClusterID(), Lost: []string{"b", "c"}}
	s, err := server.Start(t.Context(), server.Options{Config: c, Recovery: recovery, Host: server.Host{NoSync: true, Dial: dialNoStore}})
	require.NoError(t, err)
	defer stop(t, s)
	r := rigOf(t, s)
	_, err = tryDraw(t, r, 1)
	require.ErrorContains(t, err, "before the first store has registered")

	_, err = r.pd.PutStore(t.Context(), &pdpb.PutStoreRequest{Header: r.header, Store: &metapb.Store{
		Id: id, Address: fmt.Sprint(inventedStore, 20000+id), XXX_unrecognized: kind.AppendTimestamp(nil, ahead),
	}})
	require.NoError(t, err)
	require.Greater(t, draw(t, r, 1), ahead)
}

// A number that was rounded on its way is no cluster's, and the stores refuse that scheduler: it
// says so, too.
func TestARecoveredSchedulerNoticesStoresOfAnotherCluster(t *testing.T) {
	const theirs, rounded = 7720682323750397883, 7720682323750398000
	c, log := config(t.TempDir()), &bytes.Buffer{}
	c.RecoverClusterID = rounded
	s, err := server.Start(t.Context(), server.Options{Config: c, Logger: slog.New(slog.NewTextHandler(log, nil))})
	require.NoError(t, err)
	pd := pdpb.NewPDClient(dial(t, s.Addr(), grpc.WithDefaultCallOptions(codec.CallOption())))
	for _, id := range []uint64{0, rounded, theirs, theirs} {
		_, err := pd.GetMembers(t.Context(), &pdpb.GetMembersRequest{Header: &pdpb.RequestHeader{ClusterId: id}})
		require.NoError(t, err)
	}
	stop(t, s)
	require.Equal(t, 1, strings.Count(log.String(), "store_cluster="))
	require.Contains(t, log.String(), fmt.Sprint("store_cluster=", theirs))
}

// requireDown wants the peers whose stores have not registered to be down in every answer, and
// no answer to have a store without an address: with one, client-go gives the region up.
func (r *rig) requireDown(t *testing.T, want ...*metapb.Peer) {
	t.Helper()
	one, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header})
	require.NoError(t, err)
	stream, err := r.pd.QueryRegion(t.Context())
	require.NoError(t, err)
	require.NoError(t, stream.Send(&pdpb.QueryRegionRequest{Header: r.header, Ids: []uint64{one.Region.Id}}))
	query, err := stream.Recv()
	require.NoError(t, err)
	require.NoError(t, stream.CloseSend())
	scan, err := r.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{Header: r.header})
	require.NoError(t, err)
	for _, answer := range [][]*pdpb.PeerStats{one.DownPeers, query.RegionsById[one.Region.Id].DownPeers, scan.Regions[0].DownPeers} {
		var down []*metapb.Peer
		for _, d := range answer {
			down = append(down, d.Peer)
		}
		require.Equal(t, want, down)
	}

	all, err := r.pd.GetAllStores(t.Context(), &pdpb.GetAllStoresRequest{Header: r.header})
	require.NoError(t, err)
	require.Len(t, all.Stores, 3-len(want))
	for _, p := range want {
		store, err := r.pd.GetStore(t.Context(), &pdpb.GetStoreRequest{Header: r.header, StoreId: p.StoreId})
		require.NoError(t, err)
		require.Nil(t, store.Store)
		require.Equal(t, pdpb.ErrorType_NOT_BOOTSTRAPPED, store.Header.Error.GetType(), "our own client takes most others for final")
		require.Contains(t, store.Header.Error.GetMessage(), "has not registered")
		require.NotContains(t, store.Header.Error.GetMessage(), "not found", "client-go takes such a store for gone, for good")
	}
}

func TestRestartKeepsEverything(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, config(dir))
	region := r.bootstrap(t)
	r.split(t, region, "m")
	id, ts := r.allocID(t), draw(t, r, 1000)
	stop(t, r.Server)

	again := newRig(t, config(dir))
	require.Equal(t, r.ClusterID(), again.ClusterID())
	require.Greater(t, again.allocID(t), id)
	require.Greater(t, draw(t, again, 1), ts)
	scan, err := again.pd.ScanRegions(t.Context(), &pdpb.ScanRegionsRequest{Header: again.header})
	require.NoError(t, err)
	require.Len(t, scan.Regions, 2)
	stores, err := again.pd.GetAllStores(t.Context(), &pdpb.GetAllStoresRequest{Header: again.header})
	require.NoError(t, err)
	require.Len(t, stores.Stores, 3)
}

// A process that is killed comes back with its identity, above every id and
// timestamp it gave, and at once: its own old lease is not waited for.
func TestKilledSchedulerComesBack(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	var ids, timestamps, cluster uint64
	for range rounds(3, 2) {
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), victimDir+"="+dir)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		began := time.Now()
		var word, addr string
		_, err = fmt.Fscan(out, &word, &addr)
		require.NoError(t, err)
		require.Equal(t, "ready", word, addr)
		requireNoLongWait(t, began)

		conn := dialPD(t, addr)
		members, err := conn.GetMembers(t.Context(), &pdpb.GetMembersRequest{})
		require.NoError(t, err)
		r := &rig{pd: conn, header: &pdpb.RequestHeader{ClusterId: members.Header.ClusterId}}
		if cluster == 0 {
			cluster = members.Header.ClusterId
			r.bootstrap(t)
		}
		require.Equal(t, cluster, members.Header.ClusterId)
		id, ts := r.allocID(t), draw(t, r, 1)
		require.Greater(t, id, ids)
		require.Greater(t, ts, timestamps)
		ids, timestamps = id, draw(t, r, 10_000)
		region, err := r.pd.GetRegion(t.Context(), &pdpb.GetRegionRequest{Header: r.header})
		require.NoError(t, err)
		require.NotNil(t, region.Region)
		require.NoError(t, cmd.Process.Kill())
		_ = cmd.Wait() // killed
	}
}

// Whenever the first start is killed, the second one succeeds.
func TestKilledDuringItsFirstStart(t *testing.T) {
	t.Logf("seed %d", *seed)
	rng := rand.New(rand.NewPCG(*seed, 0))
	for range rounds(8, 3) {
		dir := filepath.Join(t.TempDir(), "data")
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), victimDir+"="+dir)
		require.NoError(t, cmd.Start())
		deadline := time.After(time.Duration(20+rng.IntN(100)) * time.Millisecond)
		<-deadline // the moment of the kill is what is tried here
		require.NoError(t, cmd.Process.Kill())
		_ = cmd.Wait() // killed
		s := start(t, config(dir))
		require.True(t, s.Leading())
		stop(t, s)
	}
}

func TestDirectoriesThatAreRefusedStayAsTheyWere(t *testing.T) {
	running := start(t, config(t.TempDir()))
	locked := config(t.TempDir())
	start(t, locked)
	_ = running
	for name, c := range map[string]struct {
		dir  func(t *testing.T) string
		want any
		text string
	}{
		"used by another process": {func(*testing.T) string { return locked.DataDir }, new(*datadir.Locked), "in use"},
		"of a newer release": {func(t *testing.T) string {
			return dirWith(t, "SCHEDULER", "flotilla scheduler, format 99\n")
		}, new(*datadir.Newer), "format 99 is newer than"},
		"with a damaged ident": {func(t *testing.T) string { return dirWith(t, "SCHEDULER", "\x00\x00") }, new(*datadir.Foreign), "damaged"},
		"that has lost its etcd": {func(t *testing.T) string {
			c := config(t.TempDir())
			stop(t, start(t, c))
			require.NoError(t, os.RemoveAll(filepath.Join(c.DataDir, "etcd")))
			return c.DataDir
		}, new(*datadir.Damaged), "bring the directory etcd back"},
		"of a store": {func(t *testing.T) string { return dirWith(t, "STORE", "x") }, new(*datadir.Foreign), "holds STORE"},
		"a file":     {func(t *testing.T) string { return filepath.Join(dirWith(t, "f", "x"), "f") }, nil, "not a directory"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := c.dir(t)
			before := listing(t, dir)
			_, err := server.Start(t.Context(), server.Options{Config: config(dir)})
			require.ErrorContains(t, err, c.text)
			if c.want != nil {
				require.ErrorAs(t, err, c.want)
			}
			require.ErrorContains(t, err, dir)
			require.Equal(t, before, listing(t, dir))
		})
	}
}

func dirWith(t *testing.T, name, text string) string {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	return dir
}

// listing names all files with their sizes, but those of a running etcd.
func listing(t *testing.T, dir string) (files []string) {
	t.Helper()
	require.NoError(t, filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err != nil {
			return err
		}
		files = append(files, fmt.Sprintf("%s %d", path, info.Size()))
		if path == filepath.Join(dir, "etcd") {
			return filepath.SkipDir // its temporary files may vanish during the walk
		}
		return nil
	}))
	return files
}

// etcd had made its log and not yet written to it when the power went.
func TestFirstStartThatWasCutOffIsRepeated(t *testing.T) {
	dir := dirWith(t, "SCHEDULER", "flotilla scheduler, format 1\n")
	path := filepath.Join(dir, "etcd", "member", "wal")
	require.NoError(t, os.MkdirAll(path, 0o700))
	w, err := wal.Create(zap.NewNop(), path, []byte("metadata"))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	s := start(t, config(dir))
	require.FileExists(t, filepath.Join(dir, "JOINED"))
	require.NotZero(t, s.ClusterID())
}

func TestDamageIsAnErrorAndNotAPanic(t *testing.T) {
	for name, damage := range map[string]func(t *testing.T, dir string){
		"database": func(t *testing.T, dir string) {
			overwrite(t, filepath.Join(dir, "etcd", "member", "snap", "db"), 0, 16<<10)
		},
		"log": func(t *testing.T, dir string) {
			overwrite(t, filepath.Join(dir, "etcd", "member", "wal", "0000000000000000-0000000000000000.wal"), 200, 64)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := start(t, config(dir))
			stop(t, s)
			damage(t, dir)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := server.Start(ctx, server.Options{Config: config(dir)})
			require.ErrorContains(t, err, dir)
			require.NotErrorIs(t, err, context.DeadlineExceeded)
			if name == "database" {
				require.ErrorAs(t, err, new(*datadir.Damaged))
			}
		})
	}
}

// A length in the middle of the log is damaged. It looks like a torn end, but the
// database knows better, and nothing is cut off.
func TestDamagedLogIsNotCutOff(t *testing.T) {
	dir := t.TempDir()
	r := newRig(t, config(dir))
	r.bootstrap(t)
	stop(t, r.Server)
	path := filepath.Join(dir, "etcd", "member", "wal", "0000000000000000-0000000000000000.wal")
	log, err := os.ReadFile(path)
	require.NoError(t, err)
	records := []int{0} // where they begin; a length has its padding in the highest byte
	for at := 0; binary.LittleEndian.Uint64(log[at:]) != 0; records = append(records, at) {
		length := binary.LittleEndian.Uint64(log[at:])
		at += 8 + int(length&(1<<56-1)) + int(length>>56&7)
	}
	log[records[len(records)/2]+2] ^= 0x10 // a megabyte more
	require.NoError(t, os.WriteFile(path, log, 0o600))

	_, err = server.Start(t.Context(), server.Options{Config: config(dir)})
	require.ErrorAs(t, err, new(*datadir.Damaged))
	require.ErrorContains(t, err, "can be read up to entry")
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	require.True(t, bytes.Equal(log, after))
}

func overwrite(t *testing.T, path string, at int64, n int) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = f.WriteAt(bytes.Repeat([]byte{0xa5}, n), at)
	require.NoError(t, err)
	require.NoError(t, f.Close())
}

func TestStartThatFailsLeavesNothingRunning(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	c := config(t.TempDir())
	c.ClientURLs = "http://" + taken.Addr().String()
	_, err = server.Start(t.Context(), server.Options{Config: c})
	require.ErrorContains(t, err, "client-urls")

	c = config(t.TempDir())
	c.StatusAddr = taken.Addr().String()
	_, err = server.Start(t.Context(), server.Options{Config: c})
	require.ErrorContains(t, err, "status-addr")

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c.StatusAddr = ""
	_, err = server.Start(ctx, server.Options{Config: c})
	require.ErrorIs(t, err, context.Canceled)
	start(t, c) // the directory is free again
}

func TestCloseEndsOpenStreams(t *testing.T) {
	r := newRig(t, config(t.TempDir()))
	tso, err := r.pd.Tso(t.Context())
	require.NoError(t, err)
	require.NoError(t, tso.Send(&pdpb.TsoRequest{Header: r.header, Count: 1}))
	_, err = tso.Recv()
	require.NoError(t, err)
	beats, err := r.pd.RegionHeartbeat(t.Context())
	require.NoError(t, err)
	stop(t, r.Server)
	_, err = tso.Recv()
	require.Error(t, err)
	_, err = beats.Recv()
	require.Error(t, err)
	require.False(t, r.Leading())
}
