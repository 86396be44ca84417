package security

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/network"
)

// Credentials returns the credentials of a gRPC server or connection, plaintext when TLS is off.
// They reload the files at the first handshake after a change. If that fails, they log an error
// and keep the last good files. A server also admits the applications of PairCAPath.
func (t *TLS) Credentials(log *slog.Logger) (credentials.TransportCredentials, error) {
	if !t.Enabled() {
		return insecure.NewCredentials(), nil
	}
	s, err := newSource(t, log)
	if err != nil {
		return nil, err
	}
	return &reloading{source: s, failure: new(failure)}, nil
}

// HTTPClientConfig returns the configuration of an HTTP client, nil when TLS is off.
func (t *TLS) HTTPClientConfig() (*tls.Config, error) {
	if !t.Enabled() {
		return nil, nil
	}
	m, err := t.load()
	if err != nil {
		return nil, err
	}
	return t.client(m), nil
}

// reloading makes the credentials of each handshake from the newest files.
type reloading struct {
	source     *source
	serverName string
	*failure
}

// ClientHandshake implements credentials.TransportCredentials.
func (r *reloading) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	ours := r.source.current()
	config := r.source.tls.client(ours)
	config.ServerName = r.serverName
	below := &records{Conn: network.WithRawCalls(raw)} // gRPC sets options only on a connection that is not wrapped
	conn, info, err := credentials.NewTLS(config).ClientHandshake(ctx, authority, below)
	explain := func(_ []byte, err error) error {
		return r.note(r.source.tls.explain(raw.RemoteAddr(), ours, err))
	}
	if err != nil {
		if why := explain(nil, err); why != nil {
			err = why
		}
		return nil, nil, err
	}
	return newUnconfirmed(announcing{conn, below}, explain), info, nil
}

// ServerHandshake implements credentials.TransportCredentials.
func (r *reloading) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	below := &records{Conn: raw}
	conn, info, err := credentials.NewTLS(r.source.tls.applicationServer(r.source.current())).ServerHandshake(below)
	if err != nil {
		r.source.refused(raw.RemoteAddr(), err)
		return nil, nil, err
	}
	return announcing{conn, below}, info, nil
}

// Info implements credentials.TransportCredentials.
func (r *reloading) Info() credentials.ProtocolInfo {
	return credentials.NewTLS(&tls.Config{MinVersion: tls.VersionTLS12, ServerName: r.serverName}).Info()
}

// Clone returns credentials that have seen no failure yet.
func (r *reloading) Clone() credentials.TransportCredentials {
	return &reloading{r.source, r.serverName, new(failure)}
}

// OverrideServerName implements credentials.TransportCredentials.
func (r *reloading) OverrideServerName(name string) error {
	r.serverName = name
	return nil
}

// source is the last good reading of the files.
type source struct {
	tls *TLS
	log *slog.Logger

	refusals refusals

	mu     sync.Mutex
	good   *material
	stamp  stamp
	broken string    // why the newest files do not load; empty: they do
	read   time.Time // when the files were last read
}

// rereadInterval is how often files that do not load are read again although they have not
// changed: a new owner or mode leaves their times as they are.
const rereadInterval = time.Second

// stamp tells two states of the files apart.
type stamp [4]struct {
	modified time.Time
	size     int64
}

func newSource(t *TLS, log *slog.Logger) (*source, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	s := &source{tls: t, log: log, stamp: t.stamp()}
	var err error
	s.good, err = t.load()
	return s, err
}

func (s *source) current() *material {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, found := time.Now(), s.tls.stamp()
	if found == s.stamp && (s.broken == "" || now.Sub(s.read) < rereadInterval) {
		return s.good
	}
	s.stamp, s.read = found, now
	fresh, err := s.tls.load()
	if err != nil {
		if s.broken != err.Error() { // it is reported once, not at each handshake
			s.log.Error("new certificates do not load, the old ones stay in use", "err", err)
		}
		s.broken = err.Error()
		return s.good
	}
	s.log.Info("certificates reloaded")
	s.good, s.broken = fresh, ""
	return s.good
}

func (t *TLS) stamp() (st stamp) {
	for i, path := range []string{t.CAPath, t.CertPath, t.KeyPath, t.PairCAPath} {
		if info, err := os.Stat(path); err == nil {
			st[i].modified, st[i].size = info.ModTime(), info.Size()
		}
	}
	return st
}
