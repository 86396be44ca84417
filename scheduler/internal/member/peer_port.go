package member

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver"
	"go.etcd.io/etcd/server/v3/etcdserver/api/etcdhttp"
	"go.etcd.io/etcd/server/v3/etcdserver/api/rafthttp"

	"github.com/flotillakv/flotilla/internal/rpc/browser"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// peerPort serves etcd's protocol between members, behind TLS and package guard.
// etcd's own TLS reads the authorities only at startup, and fails every handshake while a
// certificate and its key do not match. A single member has a nil peerPort.
type peerPort struct {
	tls        *security.PeerPort  // nil for plaintext
	raft       *rafthttp.Transport // etcd's connections to the other members
	listener   net.Listener
	server     *http.Server
	guard      func(http.Handler) http.Handler
	transports []*http.Transport
}

// takePeerPort opens the peer port in the place of etcd.
func takePeerPort(c *Config, cfg *embed.Config, log *slog.Logger) (*peerPort, error) {
	if c.single() {
		return nil, nil
	}
	if c.Security.Enabled() && len(c.Security.SchedulerCN) == 0 {
		log.Warn("stores' certificates may pass the peer port, and control the cluster: name the members in security.cert-scheduler-cn")
	}
	l, tls, err := listenToPeers(c, log)
	if err != nil {
		return nil, err
	}
	cfg.ListenPeerUrls = nil
	return &peerPort{tls: tls, listener: l, guard: c.guardPeerPort, server: &http.Server{
		ConnContext:       guard.ConnContext,
		ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 5 * time.Minute, // for a snapshot, as in etcd
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn), // has the panics of handlers
	}}, nil
}

// listenToPeers listens on the peer port, with etcd's time-outs. With TLS it admits only members.
func listenToPeers(c *Config, log *slog.Logger) (l net.Listener, tls *security.PeerPort, err error) {
	if c.Security.Enabled() {
		if tls, err = c.Security.Internal().PeerPort(log); err != nil {
			return nil, nil, err
		}
	}
	if l, err = net.Listen("tcp", HostOf(c.PeerURLs)); err != nil {
		return nil, nil, errors.Wrap(err, "peer-urls")
	}
	l = timedListener{l}
	if tls != nil {
		l = tls.Listener(l)
	}
	return l, tls, nil
}

// guardPeerPort keeps web pages away from the peer port.
func (c *Config) guardPeerPort(next http.Handler) http.Handler {
	return guard.Origin(browser.GuardHost(next, c.Security.Enabled(), c.PeerURLs, c.AdvertisePeerURLs))
}

// serve connects the port to a started etcd. extend adds routes to etcd's, and guard may be nil.
func (p *peerPort) serve(e *embed.Etcd, extend, guard func(http.Handler) http.Handler, log *slog.Logger) error {
	if p == nil {
		return nil
	}
	if p.raft = etcdField[*rafthttp.Transport](e.Server, "r.transport"); p.raft == nil {
		return errors.New("this version of etcd has no transport for Raft")
	}
	if err := p.secure(e.Server); err != nil {
		return err
	}
	etcd := failWritesToRemoved(e.Server.IsIDRemoved, etcdhttp.NewPeerHandler(e.GetLogger(), e.Server))
	p.server.Handler = p.guard(extend(etcd))
	if guard != nil {
		p.server.Handler = withGoneRoute(e.Server.Cluster().Members, guard(p.server.Handler))
	}
	go func() {
		if err := p.server.Serve(p.listener); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the peer port accepts no more connections", "err", err)
		}
	}()
	return nil
}

// secure makes etcd dial with the port's TLS, if it has any.
func (p *peerPort) secure(s *etcdserver.EtcdServer) error {
	if p.tls == nil {
		return nil
	}
	const streams = "r.transport.streamRt"
	for _, path := range []string{"peerRt", streams, "r.transport.pipelineRt"} {
		theirs := etcdField[*http.Transport](s, path)
		if theirs == nil {
			return errors.Errorf("this version of etcd has no HTTP transport %s", path)
		}
		ours := probesApart{probes: p.secureCopy(theirs), others: p.secureCopy(theirs)}
		ours.probes.MaxIdleConnsPerHost = 1
		if path == streams {
			dial := dialTimed(p.raft.DialTimeout)
			ours.probes.DialContext, ours.others.DialContext = dial, dial
		}
		theirs.RegisterProtocol("https", ours) // safe while theirs is in use
	}
	return nil
}

func (p *peerPort) secureCopy(theirs *http.Transport) *http.Transport {
	ours := theirs.Clone()
	ours.Proxy = nil
	p.tls.Secure(ours)
	p.transports = append(p.transports, ours)
	return ours
}

// probesApart lets etcd's probes keep a connection. The transport of Raft's streams keeps none, so
// each probe would cost a TLS handshake.
type probesApart struct{ probes, others *http.Transport }

func (t probesApart) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == rafthttp.ProbingPrefix {
		return t.probes.RoundTrip(r)
	}
	return t.others.RoundTrip(r)
}

// etcdField returns the pointer in a private field of etcd, nil if there is none. etcd has no
// option for how or where it dials. It sets these fields once, before it returns the server.
func etcdField[P any](s *etcdserver.EtcdServer, path string) (pointer P) {
	v := reflect.ValueOf(s)
	for field := range strings.SplitSeq(path, ".") {
		if v = reflect.Indirect(v); v.Kind() != reflect.Struct {
			return pointer
		}
		if v = v.FieldByName(field); v.Kind() == reflect.Interface {
			v = v.Elem()
		}
	}
	if !v.IsValid() || v.Type() != reflect.TypeFor[P]() {
		return pointer
	}
	return reflect.NewAt(v.Type().Elem(), v.UnsafePointer()).Interface().(P)
}

// close closes the port. etcd must have stopped, so that its requests end.
func (p *peerPort) close() {
	if p == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.server.Shutdown(ctx) // Close ends what is left
	_ = p.server.Close()
	_ = p.listener.Close() // in case Serve has not begun
	for _, t := range p.transports {
		t.CloseIdleConnections()
	}
}
