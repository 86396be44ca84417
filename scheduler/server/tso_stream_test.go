package server_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// The stream is idle while its member loses the lead and regains it.
func TestAStreamOfTimestampsServesOneTerm(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	var servers []*server.Server
	for _, c := range steady(t) {
		servers = append(servers, startOn(t, c, server.Host{}))
	}
	defer stopAll(servers...)
	elect(t, servers)

	r := rigOf(t, servers[0])
	r.bootstrap(t)
	stream, err := r.pd.Tso(t.Context())
	require.NoError(t, err)
	ask := func() error {
		_ = stream.Send(&pdpb.TsoRequest{Header: r.header, Count: 1}) // Recv returns the error
		_, err := stream.Recv()
		return err
	}
	require.NoError(t, ask())

	lead(t, servers[1], "s1")
	lead(t, servers[0], "s0")
	require.ErrorContains(t, ask(), "not leader")
}
