package dnstest

import (
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/dns/dnsmessage"
)

// Behavior describes the responses of a Server.
type Behavior struct {
	Hosts  map[string]string // from a name with its final dot to an IPv4 address
	Delay  time.Duration
	Silent bool
	Broken bool // responds with SERVFAIL
}

// Server is a name server on UDP.
type Server struct {
	socket   net.PacketConn
	behavior atomic.Pointer[Behavior]
}

// Start serves at addr until the test ends.
func Start(t testing.TB, addr string, b Behavior) *Server {
	socket, err := net.ListenPacket("udp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, socket.Close()) })

	s := &Server{socket: socket}
	s.Set(b)
	go s.serve()
	return s
}

// Addr returns the server's host:port.
func (s *Server) Addr() string { return s.socket.LocalAddr().String() }

// Set changes the responses to later queries.
func (s *Server) Set(b Behavior) { s.behavior.Store(&b) }

func (s *Server) serve() {
	query := make([]byte, 1500)
	for {
		n, client, err := s.socket.ReadFrom(query)
		if err != nil {
			return
		}

		b := s.behavior.Load()
		if response := b.Respond(query[:n]); response != nil {
			time.AfterFunc(b.Delay, func() { _, _ = s.socket.WriteTo(response, client) }) // the test may have ended
		}
	}
}

// Respond returns the response to a query, or nil if there is none.
func (b Behavior) Respond(query []byte) []byte {
	var m dnsmessage.Message
	if b.Silent || m.Unpack(query) != nil || len(m.Questions) != 1 {
		return nil
	}

	m.Response, m.Authoritative = true, true
	q := m.Questions[0]
	switch ip, known := b.Hosts[q.Name.String()]; {
	case b.Broken:
		m.RCode = dnsmessage.RCodeServerFailure
	case !known:
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class},
			Body:   &dnsmessage.AResource{A: netip.MustParseAddr(ip).As4()},
		}}
	}

	response, _ := m.Pack() // nil after an error
	return response
}
