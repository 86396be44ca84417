package core

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway/internal/fair"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

func TestLargestKeysAndValuesAreServed(t *testing.T) {
	onBothKinds(t, Options{}, func(t *testing.T, r *rig, _ bool) {
		first, second, value := strings.Repeat("a", MaxKey), strings.Repeat("b", MaxKey), make([]byte, MaxValue)
		must(r, (*Call).Put, &gatewaypb.PutRequest{Key: []byte(first)})
		etag := must(r, (*Call).Put, &gatewaypb.PutRequest{Key: []byte(second), Value: value}).Etag
		must(r, (*Call).Put, &gatewaypb.PutRequest{Key: []byte(second), Value: value, IfMatch: []string{etag}})

		token := must(r, (*Call).Scan, &gatewaypb.ScanRequest{Reverse: true}).NextPageToken
		require.Equal(t, first, string(must(r, (*Call).Scan, &gatewaypb.ScanRequest{Reverse: true, PageToken: token}).Pairs[0].Key))
		require.Equal(t, errcode.InvalidRequest, codeOf(do(r, (*Call).Scan, &gatewaypb.ScanRequest{PageToken: token})))

		for limit, ops := range map[string][]*gatewaypb.Operation{
			"limit of 16 MiB":  {putOp("k", nil), getOp(second), getOp(second), getOp(second)},
			"read fewer keys":  {putOp("k", value), getOp("k"), getOp("k"), getOp("k")},
			"limit of 7 MiB":   {putOp("k", value), putOp("l", value)},
			"[1]: a key of":    {putOp("k", nil), putOp(first+"a", nil)},
			"10000 operations": slices.Repeat([]*gatewaypb.Operation{putOp("k", nil)}, MaxOperations+1),
		} {
			_, err := do(r, (*Call).Batch, &gatewaypb.BatchRequest{Operations: ops})
			require.ErrorContains(t, err, limit)
			require.Equal(t, http.StatusRequestEntityTooLarge, Describe(err).HTTP)
		}
		require.Equal(t, errcode.NotFound, codeOf(do(r, (*Call).Get, &gatewaypb.GetRequest{Key: []byte("k")})))
	})
}

func TestUnsentResponseDelaysOnlyLargeReads(t *testing.T) {
	r := start(t, Options{Memory: 3 << 19})
	large := &gatewaypb.GetRequest{Key: []byte("large")}
	must(r, (*Call).Batch, &gatewaypb.BatchRequest{Operations: []*gatewaypb.Operation{putOp("small", nil), putOp("large", make([]byte, 600<<10))}})
	unsent, err := r.service.Begin(t.Context(), caller.Identity{}, 0)
	require.NoError(t, err)
	_, err = unsent.Get(t.Context(), large)
	require.NoError(t, err)

	second := make(chan string, 1)
	go func() { second <- codeOf(do(r, (*Call).Get, large)) }()
	wait.Until(t, "a call waits for memory", r.service.responses.Waiting)
	must(r, (*Call).Get, &gatewaypb.GetRequest{Key: []byte("small")})
	unsent.End()
	require.Equal(t, "ok", <-second)
	require.Zero(t, r.service.responses.Used(), "all memory is free again")
}

// A scan that has waited for memory must keep it, or the scans would pass it around for ever.
func TestMoreScansThanFitAllSucceed(t *testing.T) {
	const scans = 40
	r := start(t, Options{Memory: 6 << 20})
	must(r, (*Call).Put, &gatewaypb.PutRequest{Key: []byte("large"), Value: make([]byte, 600<<10)})
	others := r.service.responses.shareFor("")
	require.True(t, others.Try(3<<20))
	rest := r.service.responses.shareFor("")
	require.True(t, rest.Try(512<<10))

	results := make(chan string, scans)
	for range scans {
		go func() { results <- codeOf(do(r, (*Call).Scan, new(gatewaypb.ScanRequest))) }()
	}
	wait.Until(t, "a call waits for memory", r.service.responses.Waiting)
	others.Release()
	for range scans {
		require.Equal(t, "ok", <-results)
	}
}

func TestOnlyIdleClientsAreClosed(t *testing.T) {
	r := start(t, Options{})
	r.Keyspace("shop")
	r.service.clients.busy.Pool = fair.NewPool(1)
	inShop := &gatewaypb.ScanRequest{Keyspace: "shop"}
	busy, err := r.service.clients.acquire(clientKey{})
	require.NoError(t, err)
	require.Equal(t, errcode.Unavailable, codeOf(do(r, (*Call).Scan, inShop)))
	r.service.clients.release(busy)
	must(r, (*Call).Scan, inShop)
	r.service.clients.closing.Wait()
	_, _, err = busy.kv.Get(t.Context(), []byte("k"))
	require.ErrorIs(t, err, client.ErrClosed)
}
