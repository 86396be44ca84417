package core

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/testcluster"
)

func (r *rig) administer(method, path, body string) int {
	req, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.Endpoint()+"/pd/api/v1/flotilla/keyspaces"+path, strings.NewReader(body))
	require.NoError(r.t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(r.t, err)
	require.NoError(r.t, resp.Body.Close())
	return resp.StatusCode
}

func TestKeyspaceOfAPIV2KeepsItsKindsApart(t *testing.T) {
	r, key := start(t, Options{}), []byte("k")
	get := &gatewaypb.GetRequest{Keyspace: "shop", Key: key}
	require.Equal(t, errcode.FailedPrecondition, codeOf(do(r, (*Call).Get, get)))
	r.KeyspaceOfKind("shop", "both")
	must(r, (*Call).Put, &gatewaypb.PutRequest{Keyspace: "shop", Key: key, Value: []byte("raw")})
	txn := &gatewaypb.TxnRequest{Keyspace: "shop", Success: []*gatewaypb.Operation{putOp("k", []byte("txn"))}}
	require.Equal(t, errcode.WrongDataKind, codeOf(do(r, (*Call).Txn, txn)))
	txn.Txn = true
	must(r, (*Call).Txn, txn)
	require.Equal(t, "txn", string(must(r, (*Call).Get, &gatewaypb.GetRequest{Keyspace: "shop", Txn: true, Key: key}).Value))
	require.Equal(t, errcode.NotFound, codeOf(do(r, (*Call).Get, &gatewaypb.GetRequest{Key: key})))
	require.Equal(t, "raw", string(must(r, (*Call).Get, get).Value))

	r.Kill(testcluster.Scheduler)
	r.expireCatalog()
	require.Equal(t, "raw", string(must(r, (*Call).Get, get).Value))
}

func (r *rig) expireCatalog() {
	old := *r.service.catalog.state.Load()
	old.checked = old.checked.Add(-catalogLife)
	r.service.catalog.state.Store(&old)
}

func TestNameFollowsAKeyspaceThatIsCreatedAgain(t *testing.T) {
	r := start(t, Options{})
	r.SplitRaw()
	r.PrefixKeyspace("shop", []byte("old/"))
	req := &gatewaypb.PutRequest{Keyspace: "shop", Key: []byte("k")}
	must(r, (*Call).Put, req)
	require.Equal(t, http.StatusOK, r.administer("POST", "/shop/drop", `{"now": true}`))
	wait.Until(t, "the keyspace is dropped", func() bool { return r.administer("GET", "/shop", "") == http.StatusNotFound })
	r.PrefixKeyspace("shop", []byte("new/"))
	r.expireCatalog()
	must(r, (*Call).Put, req)
	pairs := must(r, (*Call).Scan, &gatewaypb.ScanRequest{}).Pairs
	require.Len(t, pairs, 1)
	require.Equal(t, "new/k", string(pairs[0].Key))
}

func TestPageTokenBelongsToOneKeyspaceOfItsName(t *testing.T) {
	r := start(t, Options{})
	r.KeyspaceOfKind("shop", "both")
	var scans []*gatewaypb.ScanRequest
	for _, txn := range []bool{false, true} {
		must(r, (*Call).Batch, &gatewaypb.BatchRequest{Keyspace: "shop", Txn: txn, Operations: []*gatewaypb.Operation{putOp("a", nil), putOp("b", nil)}})
		req := &gatewaypb.ScanRequest{Keyspace: "shop", Txn: txn, Limit: 1}
		first := must(r, (*Call).Scan, req)
		require.Equal(t, txn, strings.HasSuffix(first.Position, ":k1"))
		req.PageToken = first.NextPageToken
		require.Equal(t, "b", string(must(r, (*Call).Scan, req).Pairs[0].Key))
		scans = append(scans, req)
	}

	require.Equal(t, http.StatusOK, r.administer("POST", "/shop/drop", `{"now": true}`))
	wait.Until(t, "the keyspace is dropped", func() bool { return r.administer("GET", "/shop", "") == http.StatusNotFound })
	r.KeyspaceOfKind("shop", "both")
	r.expireCatalog()
	for _, req := range scans {
		require.Equal(t, errcode.InvalidRequest, codeOf(do(r, (*Call).Scan, req)))
	}
}

func TestRawBatchThatFailsHalfwayHasAnUnknownOutcome(t *testing.T) {
	r := start(t, Options{})
	r.SplitRaw()
	r.PrefixKeyspace("shop", []byte("shop/"))
	require.Equal(t, http.StatusOK, r.administer("POST", "/shop/disable", "{}"))
	req := &gatewaypb.BatchRequest{Operations: []*gatewaypb.Operation{putOp("shop/k", nil), putOp("k", nil)}}
	require.Equal(t, errcode.FailedPrecondition, codeOf(do(r, (*Call).Batch, req)))
	require.Equal(t, errcode.NotFound, codeOf(do(r, (*Call).Get, &gatewaypb.GetRequest{Key: []byte("k")})))
	slices.Reverse(req.Operations)
	require.Equal(t, errcode.OutcomeUnknown, codeOf(do(r, (*Call).Batch, req)))
}

func TestPrefixThatIsPartlyDeletedHasAnUnknownOutcome(t *testing.T) {
	r := start(t, Options{})
	r.SplitRaw()
	r.PrefixKeyspace("shop", []byte("shop/"))
	require.Equal(t, http.StatusOK, r.administer("POST", "/shop/disable", "{}"))
	var ops []*gatewaypb.Operation
	for i := range rawDeleteGroup {
		ops = append(ops, putOp(fmt.Sprint("s", i), nil))
	}
	must(r, (*Call).Batch, &gatewaypb.BatchRequest{Operations: ops})

	req := &gatewaypb.DeleteRequest{Prefix: []byte("s")}
	require.Equal(t, errcode.OutcomeUnknown, codeOf(do(r, (*Call).Delete, req)))
	require.Equal(t, errcode.FailedPrecondition, codeOf(do(r, (*Call).Delete, req)))
}

func TestBranchThatDoesNotRunNeedsNoAccess(t *testing.T) {
	r := start(t, Options{})
	r.SplitTxn()
	r.PrefixKeyspace("shop", []byte("shop/"))
	require.Equal(t, http.StatusOK, r.administer("POST", "/shop/disable", "{}"))

	resp := must(r, (*Call).Txn, &gatewaypb.TxnRequest{
		Success: []*gatewaypb.Operation{{Op: gatewaypb.Operation_INCREMENT, Key: []byte("n")}},
		Failure: []*gatewaypb.Operation{getOp("shop/k")},
	})
	require.Equal(t, "1", string(resp.Results[0].Value))
}

func TestWatchOfANewClusterFollowsTheFirstWrite(t *testing.T) {
	t.Parallel()
	for name, raw := range map[string]bool{"raw": true, "transactional": false} {
		t.Run(name, func(t *testing.T) {
			r := start(t, Options{})
			write := sync.OnceFunc(func() {
				if raw {
					r.SplitRaw()
				}
				must(r, (*Call).Put, &gatewaypb.PutRequest{Key: []byte("k"), Value: []byte("v")})
			})

			var put *gatewaypb.WatchResponse
			for e, err := range r.watch(&gatewaypb.WatchRequest{}) {
				write()
				if e.GetEvent() == gatewaypb.WatchResponse_PUT {
					put = e
					r.service.EndWatches()
				}
				if err != nil {
					require.ErrorIs(t, err, errStopping)
				}
			}
			require.Equal(t, "v", string(put.GetValue()))
			require.Equal(t, raw, put.Contents, "only a raw watch begins again")
		})
	}
}
