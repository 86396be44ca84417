package member

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// A scheduler writes little: etcd need not reserve 64 MiB for each log file.
func init() { wal.SegmentSizeBytes = 16 << 20 }

// alonePeerURL is the peer URL of a member without a peer port. It is never dialled.
const alonePeerURL = "http://127.0.0.1:2380"

// localEtcd is the etcd inside this process.
type localEtcd struct {
	*embed.Etcd
	client *clientv3.Client // direct calls, no socket
	kv     storage.KV       // through client
	peers  *peerPort
}

// startEtcd starts the member, which publishes its client URL. It serves once awaitReady returns.
func (m *Member) startEtcd(c *Config) (e *localEtcd, err error) {
	dir, log := m.dir, m.log
	defer func() {
		// etcd panics on files it cannot read.
		if why := recover(); why != nil {
			e, err = nil, dir.Damagedf("%v", why)
		}
	}()
	var names []string
	if err := checkDatabase(dir.etcd(), func(name string) { names = append(names, name) }); err != nil {
		return nil, dir.Damagedf("%v", err)
	}
	if why := wrongNewName(c.Name); why != "" && len(names) > 0 && !slices.Contains(names, c.Name) {
		return nil, &complaint.Bad{Of: "scheduler", Key: "name", Why: why}
	}
	cfg, err := etcdConfig(c, dir.etcd(), m.options.ClientURL, log)
	if err != nil {
		return nil, err
	}
	cfg.UnsafeNoFsync = m.options.NoSync
	cfg.ForceNewCluster = m.options.Recovery != nil && dir.hasData()
	peers, err := takePeerPort(c, cfg, log)
	if err != nil {
		return nil, err
	}
	defer func() {
		if e == nil {
			peers.close()
		}
	}()
	started, err := embed.StartEtcd(cfg)
	if err != nil {
		return nil, errors.Wrapf(err, "data directory %s: start etcd", c.DataDir)
	}
	running := &localEtcd{Etcd: started, peers: peers}
	if err := peers.serve(started, mover{m, running}.routes, m.options.Guard, log); err != nil {
		started.Close()
		return nil, err
	}
	running.client = v3client.New(started.Server)
	return running, nil
}

// checkDatabase reads etcd's database before etcd does, which panics on damage, also on
// goroutines of its own. It passes the name of each member to found.
func checkDatabase(dir string, found func(name string)) error {
	path, log := filepath.Join(dir, "member", "snap", "db"), filepath.Join(dir, "member", "wal")
	file, err := os.Open(path)
	if os.IsNotExist(err) {
		if snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), log); err == nil && len(snapshots) > 0 && snapshots[len(snapshots)-1].GetIndex() > 0 {
			return errors.Errorf("%s is gone, and the log is too short to rebuild it", path)
		}
		return nil // etcd makes it from the log
	}
	if err != nil {
		return err
	}
	defer file.Close() // it is only read
	info, err := file.Stat()
	if err != nil {
		return err
	}
	applied := uint64(0)
	err = storage.ReadPages(file, info.Size(), func(bucket string, key, value []byte) error {
		switch {
		case bucket == "meta" && string(key) == "consistent_index" && len(value) == 8:
			applied = binary.BigEndian.Uint64(value)
		case bucket == "members":
			var member membership.Member
			if err := json.Unmarshal(value, &member); err != nil {
				return errors.Wrapf(err, "member %q", key)
			}
			found(member.Name)
		case bucket == "key":
			return checkRevision(key, value)
		}
		return nil
	})
	if err != nil {
		return errors.Wrap(err, path)
	}
	return checkLog(log, applied)
}

// checkRevision validates a row of etcd's key bucket. Its key is two numbers with a separator,
// followed by a mark if the client's key was deleted.
func checkRevision(key, value []byte) error {
	const plain, deleted = 17, 18
	if len(key) != plain && len(key) != deleted || key[8] != '_' {
		return errors.Errorf("%x is not a revision", key)
	}
	return errors.Wrapf(proto.Unmarshal(value, new(mvccpb.KeyValue)), "revision %x", key)
}

// checkLog rejects a log that is unreadable or ends before the database's applied index. etcd
// mistakes a damaged record length for the torn end after a crash, truncates the log there, and
// then waits forever for entries that the database already has.
func checkLog(path string, applied uint64) error {
	if !wal.Exist(path) {
		return nil
	}
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), path)
	if err != nil || len(snapshots) == 0 {
		return errors.Wrap(err, path)
	}
	newest := snapshots[len(snapshots)-1]
	log, err := wal.OpenForRead(zap.NewNop(), path, newest)
	if err != nil {
		return errors.Wrap(err, path)
	}
	defer log.Close()
	_, _, entries, err := log.ReadAll()
	if last := newest.GetIndex() + uint64(len(entries)); err == nil && last < applied {
		return errors.Errorf("the log %s can be read up to entry %d, and the database has entries up to %d of it", path, last, applied)
	}
	return errors.Wrap(err, path)
}

func etcdConfig(c *Config, dir, clientURL string, log *slog.Logger) (*embed.Config, error) {
	cfg := embed.NewConfig()
	cfg.Name, cfg.Dir = c.Name, dir
	cfg.ZapLoggerBuilder = embed.NewZapLoggerBuilder(newZap(log))

	tick, election := c.Timing()
	cfg.TickMs, cfg.ElectionMs = uint(tick/time.Millisecond), uint(election/time.Millisecond)

	// The writes are few and small: keep little of the past, in memory and on disk.
	cfg.SnapshotCount, cfg.SnapshotCatchUpEntries = 2000, 500
	cfg.AutoCompactionMode, cfg.AutoCompactionRetention = embed.CompactorModeRevision, "1000"
	cfg.BackendBatchInterval = time.Second // the log makes writes durable, and reads see them at once
	cfg.QuotaBackendBytes = c.QuotaBackendBytes
	cfg.MaxRequestBytes = 8 << 20
	cfg.EnableGRPCGateway = false
	cfg.StrictReconfigCheck = false // it refuses changes for five seconds after any other; see checkRemoval

	// No client port: the services that clients need are on ours.
	cfg.ListenClientUrls, cfg.ListenClientHttpUrls = nil, nil
	peer := c.peerURL()
	var err error
	if cfg.ListenPeerUrls, err = urls(c.PeerURLs); err != nil {
		return nil, err
	}
	if cfg.AdvertisePeerUrls, err = urls(peer); err != nil {
		return nil, err
	}
	if cfg.AdvertiseClientUrls, err = urls(clientURL); err != nil {
		return nil, err
	}
	cfg.InitialCluster = c.InitialCluster
	if cfg.InitialCluster == "" {
		cfg.InitialCluster = c.Name + "=" + peer
	}
	cfg.InitialClusterToken = c.InitialClusterToken
	cfg.ClusterState = embed.ClusterStateFlagNew
	if c.InitialClusterState != "new" {
		cfg.ClusterState = embed.ClusterStateFlagExisting
	}
	if c.Security.Enabled() { // for the connections that etcd makes before peerPort takes over
		cfg.PeerTLSInfo.TrustedCAFile = c.Security.CAPath
		cfg.PeerTLSInfo.CertFile, cfg.PeerTLSInfo.KeyFile = c.Security.CertPath, c.Security.KeyPath
	}
	return cfg, nil
}

func urls(text string) ([]url.URL, error) {
	if text == "" {
		return nil, nil
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, errors.Wrapf(err, "parse URL %q", text)
	}
	u.Path = ""
	return []url.URL{*u}, nil
}

func (e *localEtcd) id() uint64 { return uint64(e.Server.MemberID()) }

// awaitReady returns when the member has joined and applied its log.
func (e *localEtcd) awaitReady(ctx context.Context) error {
	select {
	case <-e.Server.ReadyNotify():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (e *localEtcd) close() {
	_ = e.client.Close() // direct calls hold nothing
	e.Server.HardStop()  // Close would wait seconds for a transfer to a member that stops too
	e.Etcd.Close()
	e.peers.close()
}
