package roles

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/rig"
)

// requireMembersDial stands in for a stopped member. The others must reach it under the new
// authority, and refuse it with the old one or with a store's certificate. A restart would not
// show this: etcd works as long as one of two members can dial the other.
func (c *cluster) requireMembersDial(stopped int, old *tls.Config) {
	// etcd has a transport for streams, one for single messages, and one for all else.
	paths := []string{"/raft/stream/message/", "/raft"}
	if long() {
		paths = append(paths, "/version") // the leader asks every four seconds
	}
	own := c.standIn(stopped, c.tlsOf(rig.SchedulerName(stopped)))
	for _, path := range paths {
		wait.Until(c.t, "a member requests "+path, func() bool { _, ok := own.paths.Load(path); return ok })
	}
	own.close()

	hellos := int64(10)
	if long() {
		hellos = 300 // these last until the members have checked their links
	}
	for name, config := range map[string]*tls.Config{"the old authority": old, "a store's certificate": c.tlsOf("store")} {
		wrong := c.standIn(stopped, config)
		wait.Until(c.t, "the members dial a server with "+name, func() bool { return wrong.hellos.Load() >= hellos })
		wrong.close()
		for path := range wrong.paths.Range {
			require.Failf(c.t, "a member accepts "+name, "it requests %s", path)
		}
	}
}

// standIn is a server that counts handshakes and notes the paths of requests, without their ids.
type standIn struct {
	hellos atomic.Int64
	paths  sync.Map
	close  func()
}

func (c *cluster) standIn(i int, files *tls.Config) *standIn {
	s := new(standIn)
	l, err := tls.Listen("tcp", c.Addr(rig.PeerPort, i), &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		s.hellos.Add(1)
		return &files.Certificates[0], nil
	}})
	require.NoError(c.t, err)
	server := &http.Server{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelInfo), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := r.URL.Path
		if strings.HasPrefix(name, "/raft/stream/") {
			name, _ = path.Split(name)
		}
		s.paths.Store(name, true)
		w.Header().Set("Connection", "close")
		w.WriteHeader(http.StatusServiceUnavailable)
	})}
	go server.Serve(l) // until close
	s.close = func() { _, _ = l.Close(), server.Close() }
	c.t.Cleanup(s.close)
	return s
}
