package access

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/security"
)

func TestForwardedCallKeepsItsHost(t *testing.T) {
	p := &Port{Guard: caller.Guard{TLS: new(security.TLS)}}
	atFollower := peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 7)}})
	sent, _ := metadata.FromOutgoingContext(p.ForwardCall(atFollower))

	atLeader := peer.NewContext(t.Context(), &peer.Peer{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}})
	atLeader = metadata.NewIncomingContext(atLeader, sent)
	require.Equal(t, "127.0.0.7", p.CallerHost(atLeader))

	p.Guard.TLS = &security.TLS{CAPath: "ca", CertPath: "cert", KeyPath: "key"}
	require.Equal(t, "127.0.0.2", p.CallerHost(atLeader), "the sender has no member's certificate")
}
