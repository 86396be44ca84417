package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// etcdNode is one member of the other side, as a process. Everything but names,
// places and the volume of its log is etcd's default, unless history is limited; fsync is on.
func etcdNode(args []string) error {
	flags := flag.NewFlagSet("etcdnode", flag.ContinueOnError)
	name := flags.String("name", "", "of the member")
	dir := flags.String("dir", "", "for its data")
	clientURL := flags.String("client", "", "where clients reach it")
	peerURL := flags.String("peer", "", "where it listens for members")
	advertised := flags.String("advertise-peer", "", "where members reach it, if not at -peer")
	members := flags.String("members", "", "name=peer-url of all, comma separated")
	history := flags.Duration("history", 0, "how much of its history it keeps, compacted as often; 0 keeps all of it, up to the default quota")
	quota := flags.Int64("quota", 0, "bytes that its database may have; 0 is etcd's default")
	certificate := flags.String("certificate", "", "folder with its certificate; callers then need one too")
	httpAddress := flags.String("http", "", "with -certificate, the host:port for HTTP")
	if err := flags.Parse(args); err != nil {
		return err
	}
	config := embed.NewConfig()
	config.Name, config.Dir, config.InitialCluster, config.LogLevel = *name, *dir, *members, "error"
	config.QuotaBackendBytes = *quota
	if *history > 0 {
		config.AutoCompactionRetention, config.QuotaBackendBytes = history.String(), 1<<40 // the disk is the limit
	}
	if *certificate != "" {
		secureEtcd(config, *certificate, *httpAddress)
	}
	for _, u := range []struct {
		text string
		to   []*[]url.URL
	}{
		{*clientURL, []*[]url.URL{&config.ListenClientUrls, &config.AdvertiseClientUrls}},
		{*peerURL, []*[]url.URL{&config.ListenPeerUrls}},
		{cmp.Or(*advertised, *peerURL), []*[]url.URL{&config.AdvertisePeerUrls}},
	} {
		parsed, err := url.Parse(u.text)
		if err != nil {
			return err
		}
		for _, to := range u.to {
			*to = []url.URL{*parsed}
		}
	}
	server, err := embed.StartEtcd(config)
	if err != nil {
		return err
	}
	defer server.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	select {
	case err := <-server.Err():
		return err
	case <-ctx.Done():
		return nil
	}
}

// etcdTLS returns the settings of a server whose callers need a certificate.
func etcdTLS(certificate string) transport.TLSInfo {
	files := authority.Files(certificate)
	return transport.TLSInfo{TrustedCAFile: files.CAPath, CertFile: files.CertPath, KeyFile: files.KeyPath, ClientCertAuth: true}
}

func secureEtcd(config *embed.Config, certificate, httpAddress string) {
	config.ClientTLSInfo, config.PeerTLSInfo = etcdTLS(certificate), etcdTLS(certificate)

	// On a TLS port that also serves HTTP, etcd passes gRPC through net/http, which is slower.
	config.ListenClientHttpUrls = []url.URL{{Scheme: "https", Host: httpAddress}}
}

// etcd is the other side: three members and their clients.
type etcd struct {
	members   []*process.Process
	endpoints []string
	leader    string
	clients   []*clientv3.Client
	tls       *tls.Config // nil for plaintext
	empty     bool        // see [startEmpty]

	// compares makes commit check that its keys exist. That is fair only if the other side gets the
	// same request, because a transaction of our own client writes without reading.
	compares bool
}

// etcdOptions say how the members differ from etcd's defaults.
type etcdOptions struct {
	history      time.Duration
	quota        int64                 // bytes; 0 is etcd's default
	certificates *process.Certificates // nil for plaintext
	cgroups      [3]string             // of the members; see process.Command.Cgroup

	// proxy, unless it is nil, returns the address that a member advertises for its peer port.
	proxy func(address string) (string, error)
}

func startEtcd(ctx context.Context, dir string, history time.Duration) (*etcd, error) {
	return startEtcdWith(ctx, dir, etcdOptions{history: history})
}

func startEtcdWith(ctx context.Context, dir string, o etcdOptions) (_ *etcd, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	offset, err := process.FreeOffset(9) // three ports each for clients, peers and HTTP
	if err != nil {
		return nil, err
	}
	port := func(i int) string { return process.Loopback(process.StorePort + offset + i) }

	e, scheme, certificate := &etcd{}, "http://", ""
	if o.certificates != nil {
		scheme, certificate = "https://", filepath.Dir(o.certificates.Store.CertPath)
		if e.tls, err = o.certificates.Admin.HTTPClientConfig(); err != nil {
			return nil, err
		}
	}

	var members, advertised []string
	for i := range 3 {
		peer := port(3 + i)
		if o.proxy != nil {
			if peer, err = o.proxy(peer); err != nil {
				return nil, err
			}
		}
		advertised = append(advertised, scheme+peer)
		members = append(members, fmt.Sprintf("etcd-%d=%s", i, scheme+peer))
	}

	for i := range 3 {
		name := fmt.Sprintf("etcd-%d", i)
		p, err := process.Start(process.Command{Name: name, Dir: dir, Path: self, Cgroup: o.cgroups[i], Args: []string{
			"etcdnode", "-name", name, "-dir", filepath.Join(dir, name),
			"-client", scheme + port(i), "-peer", scheme + port(3+i), "-advertise-peer", advertised[i],
			"-members", strings.Join(members, ","), "-history", o.history.String(),
			"-certificate", certificate, "-http", port(6 + i), "-quota", fmt.Sprint(o.quota),
		}})
		if err != nil {
			return nil, errors.Join(err, e.close())
		}
		e.members, e.endpoints = append(e.members, p), append(e.endpoints, scheme+port(i))
	}
	err = e.findLeader(ctx)
	if err == nil {
		err = e.connect(4)
	}
	if err != nil {
		return nil, errors.Join(err, e.close())
	}
	return e, nil
}

// findLeader asks the members until one says that it leads.
func (e *etcd) findLeader(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	c, err := e.dial(e.endpoints...)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // nothing is under way
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		for _, endpoint := range e.endpoints {
			ask, cancel := context.WithTimeout(ctx, time.Second)
			status, err := c.Status(ask, endpoint)
			cancel()
			if err == nil && status.Leader == status.Header.MemberId {
				e.leader = endpoint
				return nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("etcd has no leader: %w; the first member's log ends with:\n%s", ctx.Err(), e.members[0].Tail(10))
		}
	}
}

func (e *etcd) dial(endpoints ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: endpoints, TLS: e.tls, DialTimeout: 5 * time.Second, Logger: zap.NewNop(),
	})
}

// connect replaces the clients with n that have one connection to the leader each.
func (e *etcd) connect(n int) error { return e.connectTo(n, e.leader) }

// connectTo replaces the clients with n that send their requests to the endpoints in turn.
func (e *etcd) connectTo(n int, endpoints ...string) (err error) {
	for _, c := range e.clients {
		err = errors.Join(err, c.Close())
	}
	e.clients = nil
	for range n {
		c, err := e.dial(endpoints...)
		if err != nil {
			return err
		}
		e.clients = append(e.clients, c)
	}
	return err
}

func (e *etcd) name() string {
	if e.empty {
		return emptyServerName
	}
	return "etcd"
}

func (e *etcd) at(worker int) *clientv3.Client { return e.clients[worker%len(e.clients)] }

func (e *etcd) put(ctx context.Context, worker int, key, value []byte) error {
	_, err := e.at(worker).Put(ctx, string(key), string(value))
	return err
}

func (e *etcd) get(ctx context.Context, worker int, key []byte) ([]byte, error) {
	answer, err := e.at(worker).Get(ctx, string(key)) // linearizable, which is the default
	if err != nil {
		return nil, err
	}
	if len(answer.Kvs) != 1 {
		return nil, fmt.Errorf("%q is not there", key)
	}
	return answer.Kvs[0].Value, nil
}

func (e *etcd) getLatest(ctx context.Context, worker int, key []byte) ([]byte, error) {
	return e.get(ctx, worker, key)
}

func (e *etcd) modify(ctx context.Context, worker int, key []byte, change modifier) error {
	for {
		read, err := e.at(worker).Get(ctx, string(key))
		if err != nil {
			return err
		}
		if len(read.Kvs) != 1 {
			return fmt.Errorf("%q is not there", key)
		}
		next, err := change(read.Kvs[0].Value)
		if err != nil {
			return err
		}

		unchanged := clientv3.Compare(clientv3.ModRevision(string(key)), "=", read.Kvs[0].ModRevision)
		written, err := e.at(worker).Txn(ctx).If(unchanged).Then(clientv3.OpPut(string(key), string(next))).Commit()
		if err != nil || written.Succeeded {
			return err
		}
	}
}

func (e *etcd) commit(ctx context.Context, worker int, pairs []client.Pair) error {
	var exist []clientv3.Cmp
	var puts []clientv3.Op
	for _, p := range pairs {
		if e.compares {
			exist = append(exist, clientv3.Compare(clientv3.Version(string(p.Key)), ">", 0))
		}
		puts = append(puts, clientv3.OpPut(string(p.Key), string(p.Value)))
	}
	answer, err := e.at(worker).Txn(ctx).If(exist...).Then(puts...).Commit()
	if err == nil && !answer.Succeeded {
		err = errors.New("a key of the transaction is not there")
	}
	return err
}

func (e *etcd) scan(ctx context.Context, worker int, from []byte, limit int) (int, error) {
	answer, err := e.at(worker).Get(ctx, string(from), clientv3.WithFromKey(), clientv3.WithLimit(int64(limit)))
	if err != nil {
		return 0, err
	}
	return len(answer.Kvs), nil
}

// tune tries several numbers of connections and keeps the best.
func (e *etcd) tune(ctx context.Context, l load) error {
	l.duration, l.afterWrites, l.warmUp = min(l.duration, time.Second), false, 0
	best, bestRate := 0, 0.0
	for _, n := range []int{1, 4, 16} {
		if n > l.inFlight && best > 0 {
			break
		}
		if err := e.connect(n); err != nil {
			return err
		}
		r, err := l.measure(ctx, e)
		if err != nil {
			return err
		}
		if r.Rate > bestRate {
			best, bestRate = n, r.Rate
		}
	}
	return e.connect(best)
}

func (e *etcd) connections() int { return len(e.clients) }

func (e *etcd) cpu() (time.Duration, error) { return sumCPU(e.members) }

func (e *etcd) stores() []*process.Process { return e.members }

func (e *etcd) counters(context.Context) (map[string]uint64, error) { return nil, nil }

func (e *etcd) close() (err error) {
	for _, c := range e.clients {
		err = errors.Join(err, c.Close())
	}
	for _, m := range e.members {
		err = errors.Join(err, m.Kill())
	}
	return err
}
