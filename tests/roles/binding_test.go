package roles

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// No port is opened here: a start validates first.
func TestEveryPublicPortNeedsTLSOrInsecure(t *testing.T) {
	member, store := server.DefaultConfig(), node.DefaultConfig()
	member.ClientURLs, member.PeerURLs, member.StatusAddr = "http://192.0.2.1:2379", "http://192.0.2.1:2380", ":2381"
	store.Server.Addr, store.Server.StatusAddr = "192.0.2.1:20160", "[::]:20180"
	for _, key := range []string{"client-urls", "peer-urls", "status-addr"} {
		require.Regexp(t, " "+key+`: \S+ is reachable from other machines without TLS`, member.Validate())
	}
	for _, key := range []string{"server.addr", "server.status-addr"} {
		require.Regexp(t, " "+key+`: \S+ is reachable from other machines without TLS`, store.Validate())
	}
	member.Insecure, store.Server.Insecure = true, true
	require.NoError(t, member.Validate())
	require.NoError(t, store.Validate())

	var log strings.Builder
	guard.WarnOfPlaintext(new(security.TLS), slog.New(slog.NewTextHandler(&log, nil)), "", "127.0.0.1:2379", ":2381")
	require.Contains(t, log.String(), "addrs=[:2381]")
}
