package slowlog_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/internal/slowlog"
)

// begin returns a trace that has taken more than a nanosecond.
func begin(ctx context.Context) *phase.Trace {
	arrival, trace := phase.Arrive(), &phase.Trace{Context: ctx}
	trace.Begin(&arrival)
	for total := time.Duration(0); total <= 1; {
		_, total = trace.Read()
	}
	return trace
}

func decode(t *testing.T, data []byte) *inspectpb.SlowRequest {
	r := new(inspectpb.SlowRequest)
	require.NoError(t, proto.Unmarshal(data, r))
	return r
}

func TestOnlySlowRequestsCostSomething(t *testing.T) {
	log, trace := new(slowlog.Log), begin(t.Context())
	require.Nil(t, log.End(trace), "a threshold of 0")
	log.SetThreshold(time.Hour)
	require.Nil(t, log.End(trace))
	require.Zero(t, testing.AllocsPerRun(10, func() { log.End(trace) }))
	log.SetThreshold(1)
	require.NotNil(t, log.End(trace))
	require.Nil(t, log.End(nil))
}

// A reader gets each request once, unless the log has dropped it meanwhile.
func TestReadersContinueAtTheirCursor(t *testing.T) {
	log, rng := new(slowlog.Log), rand.New(rand.NewPCG(1, 2))
	log.SetThreshold(1)
	slow, added := log.End(begin(t.Context())), 0
	var cursor *inspectpb.Cursor
	for range 30 {
		n := []int{0, 1, 7, 999, 1000, 1001}[rng.IntN(6)]
		for range n {
			added++
			slow.Add("RawGet", uint64(added), "")
		}
		r := log.After(cursor)
		require.Len(t, r.Requests, min(n, inspectpb.Kept))
		for i, data := range r.Requests {
			require.EqualValues(t, added-len(r.Requests)+1+i, decode(t, data).RegionId)
		}
		cursor = r.Cursor
	}
	require.Len(t, log.After(nil).Requests, inspectpb.Kept)
	require.Empty(t, log.After(&inspectpb.Cursor{Run: cursor.Run, Count: 1 << 63}).Requests)

	restarted := new(slowlog.Log)
	restarted.SetThreshold(1)
	restarted.End(begin(t.Context())).Add("RawGet", 1, "")
	require.Len(t, restarted.After(cursor).Requests, 1)
}

func TestAnyNameOfACertificateIsRecorded(t *testing.T) {
	log := new(slowlog.Log)
	log.SetThreshold(1)
	for name, want := range map[string]string{
		"shop":                          "shop",
		"a\xffb":                        "a\uFFFDb",
		"x" + strings.Repeat("é", 4096): "x" + strings.Repeat("é", 63) + "\uFFFD",
	} {
		chains := [][]*x509.Certificate{{{Subject: pkix.Name{CommonName: name}}}}
		ctx := peer.NewContext(t.Context(), &peer.Peer{
			Addr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 9), Port: 5}, AuthInfo: credentials.TLSInfo{State: tls.ConnectionState{VerifiedChains: chains}},
		})
		cursor := log.After(nil).Cursor
		log.End(begin(ctx)).Add("RawGet", 1, "")
		r := decode(t, log.After(cursor).Requests[0])
		require.Equal(t, []string{"10.0.0.9:5", want}, []string{r.Address, r.Certificate})
	}
}
