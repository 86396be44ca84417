package gateway

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// adminClaim is the header with which a gateway names an administrator. Every certifiedUser sends it,
// to no effect.
var adminClaim = []string{"flotilla-caller", "cn=admin&serial=1&user=admin"}

// certifiedUser calls a gateway over both protocols, and keeps its connections open.
type certifiedUser struct {
	t        *testing.T
	ctx      context.Context
	url      string
	web      *http.Client
	kv       gatewaypb.KVClient
	keyspace string
	denial   string // matches the beginning of an error
}

func (c *securedCluster) user(t *testing.T, gateway, name, keyspace string) *certifiedUser {
	return c.userWith(t, gateway, c.holder(t, name), keyspace)
}

func (c *securedCluster) userWith(t *testing.T, gateway string, who connector, keyspace string) *certifiedUser {
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(c.ctx, adminClaim...), wait.Deadline)
	t.Cleanup(cancel)

	denial := `^(403 .*"permission_denied"|rpc error: code = PermissionDenied)`
	if b, is := who.(bearer); is && len(b.tls.Certificates) == 0 {
		denial = `^(40[13] .*"permission_denied"|rpc error: code = (PermissionDenied|Unauthenticated))`
	}
	return &certifiedUser{t, ctx, "https://" + gateway, who.HTTP(), gatewaypb.NewKVClient(who.Dial(gateway)), keyspace, denial}
}

// request returns the body of a successful response.
func (u *certifiedUser) request(ctx context.Context, txn bool, route, body string) (io.ReadCloser, error) {
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(ctx, method, fmt.Sprintf("%s%s?keyspace=%s&txn=%t", u.url, path, u.keyspace, txn), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set(adminClaim[0], adminClaim[1])
	req.Header.Set("Content-Type", "application/json")
	resp, err := u.web.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body) // the status is the error
	return nil, fmt.Errorf("%d %s", resp.StatusCode, text)
}

// watch returns a stream that has delivered its first event.
func (u *certifiedUser) watch(ctx context.Context, txn bool) (gatewaypb.KV_WatchClient, error) {
	stream, err := u.kv.Watch(ctx, &gatewaypb.WatchRequest{Keyspace: u.keyspace, Txn: txn, Contents: true})
	if err == nil {
		_, err = stream.Recv()
	}
	return stream, err
}

// guardedCalls holds calls by name.
type guardedCalls map[string]func() error

func errorOnly[T any](_ T, err error) error { return err }

// calls returns every route and method for one kind of keys. They need the key k, and keep it.
func (u *certifiedUser) calls(ctx context.Context, txn bool) (reads, writes guardedCalls) {
	in, k := u.keyspace, []byte("k")
	get, put := []*gatewaypb.Operation{{Op: gatewaypb.Operation_GET, Key: k}}, []*gatewaypb.Operation{{Op: gatewaypb.Operation_PUT, Key: []byte("a")}}
	reads = guardedCalls{
		"Get":   func() error { return errorOnly(u.kv.Get(ctx, &gatewaypb.GetRequest{Keyspace: in, Txn: txn, Key: k})) },
		"Scan":  func() error { return errorOnly(u.kv.Scan(ctx, &gatewaypb.ScanRequest{Keyspace: in, Txn: txn})) },
		"Watch": func() error { return errorOnly(u.watch(ctx, txn)) },
	}
	writes = guardedCalls{
		"Put": func() error { // on raw keys, the condition needs a unary call to the store
			return errorOnly(u.kv.Put(ctx, &gatewaypb.PutRequest{Keyspace: in, Txn: txn, Key: k, IfMatch: []string{"*"}}))
		},
		"Delete": func() error {
			return errorOnly(u.kv.Delete(ctx, &gatewaypb.DeleteRequest{Keyspace: in, Txn: txn, Key: []byte("b")}))
		},
	}
	route := func(to guardedCalls, route, body string) {
		to[route] = func() error {
			answer, err := u.request(ctx, txn, route, body)
			if err != nil {
				return err
			}
			return answer.Close()
		}
	}
	operations := func(to guardedCalls, ops []*gatewaypb.Operation, text string) {
		route(to, "POST /v1/batch", `{"operations":[`+text+`]}`)
		to["Batch"] = func() error {
			return errorOnly(u.kv.Batch(ctx, &gatewaypb.BatchRequest{Keyspace: in, Txn: txn, Operations: ops}))
		}
		if txn {
			route(to, "POST /v1/txn", `{"success":[`+text+`]}`)
			to["Txn"] = func() error {
				return errorOnly(u.kv.Txn(ctx, &gatewaypb.TxnRequest{Keyspace: in, Txn: txn, Success: ops}))
			}
		}
	}
	route(reads, "GET /v1/kv/k", "")
	route(reads, "GET /v1/scan", "")
	route(reads, "GET /v1/watch", "")
	route(writes, "PUT /v1/kv/c", "v")
	route(writes, "DELETE /v1/kv/d", "")
	operations(reads, get, `{"op":"get","key":"k"}`)
	operations(writes, put, `{"op":"put","key":"e","value":"v"}`)
	return reads, writes
}

// expect makes all calls at once. Reads and writes must be denied for the given reasons, or succeed
// if the reason is empty.
func (u *certifiedUser) expect(reading, writing string) {
	ctx, cancel := context.WithCancel(u.ctx)
	defer cancel()
	var all sync.WaitGroup
	try := func(txn bool, calls guardedCalls, why string) {
		for name, call := range calls {
			all.Go(func() {
				if err := call(); why == "" {
					assert.NoError(u.t, err, "%s, txn %t", name, txn)
				} else {
					assert.Regexp(u.t, u.denial+".*"+why, err, "%s, txn %t", name, txn)
				}
			})
		}
	}
	for _, txn := range []bool{false, true} {
		reads, writes := u.calls(ctx, txn)
		try(txn, reads, reading)
		try(txn, writes, writing)
	}
	all.Wait()
}

// openWatches opens a watch of each protocol and kind. The result waits until all have been denied.
func (u *certifiedUser) openWatches() (denied func(why string)) {
	var ends []func() string
	for _, txn := range []bool{false, true} {
		events, err := u.request(u.ctx, txn, "GET /v1/watch", "")
		require.NoError(u.t, err)
		stream, err := u.watch(u.ctx, txn)
		require.NoError(u.t, err)
		ends = append(ends, func() string {
			defer events.Close()
			text, _ := io.ReadAll(events) // the last event is the error
			return string(text)
		}, func() string {
			for {
				if _, err := stream.Recv(); err != nil {
					return err.Error()
				}
			}
		})
	}
	return func(why string) {
		for _, end := range ends {
			assert.Regexp(u.t, `(permission_denied|PermissionDenied).*`+why, end())
		}
	}
}
