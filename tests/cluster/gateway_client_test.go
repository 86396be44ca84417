//go:build unix

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/network"
	pb "github.com/flotillakv/flotilla/proto/gatewaypb"
)

// gatewayClient calls one gateway over one protocol. It never repeats a write.
type gatewayClient struct {
	pb.KVClient
	protocol string
}

// typedError is an error that the gateway has sent.
type typedError struct {
	Code    string `json:"code"`
	Message string `json:"error"`
}

func (e *typedError) Error() string { return e.Code + ": " + e.Message }

// codeOf returns "ok", the code of a typed error, or "no_response".
func codeOf(err error) string {
	if typed, ok := errors.AsType[*typedError](err); ok {
		return typed.Code
	} else if err != nil {
		return errcode.NoResponse
	}
	return "ok"
}

// mayTakeEffect states the gateway's promise: after any other error, a write has had no effect.
func mayTakeEffect(err error) bool {
	return codeOf(err) == errcode.OutcomeUnknown || codeOf(err) == errcode.NoResponse
}

// dialGateway returns a client for each protocol.
func dialGateway(t *testing.T, address string) []gatewayClient {
	soon := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1, MaxDelay: 50 * time.Millisecond}
	conn, err := network.Dial(address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUnaryInterceptor(readErrorCode),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: soon, MinConnectTimeout: operationLimit}))
	check(t, err)
	plain := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 32}, Timeout: operationLimit}
	t.Cleanup(func() {
		plain.CloseIdleConnections()
		_ = conn.Close() // no call is in progress
	})
	return []gatewayClient{{httpKV{client: plain, base: "http://" + address + "/v1/"}, "HTTP"}, {pb.NewKVClient(conn), "gRPC"}}
}

func readErrorCode(ctx context.Context, method string, req, resp any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	ctx, cancel := context.WithTimeout(ctx, operationLimit)
	defer cancel()
	var trailer metadata.MD
	err := invoke(ctx, method, req, resp, conn, append(options, grpc.Trailer(&trailer))...)
	if code := trailer.Get("flotilla-error-code"); err != nil && len(code) == 1 {
		return &typedError{code[0], err.Error()}
	}
	return err
}

// httpKV sends the calls and fields that the histories use over HTTP. Keys and values must be text.
type httpKV struct {
	pb.KVClient // nil
	client      *http.Client
	base        string
}

func (h httpKV) send(ctx context.Context, method, path string, header http.Header, body []byte) (answer []byte, etag string, err error) {
	req, err := http.NewRequestWithContext(ctx, method, h.base+path, bytes.NewReader(body))
	if err != nil {
		return nil, "", err
	}
	req.Header = header
	resp, err := h.client.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer func() { _ = resp.Body.Close() }() // it is only read
	if answer, err = io.ReadAll(resp.Body); err == nil && resp.StatusCode >= 300 {
		typed := &typedError{Message: string(answer)}
		_ = json.Unmarshal(answer, typed) // an error without a code fails the test
		return nil, "", typed
	}
	return answer, strings.Trim(resp.Header.Get("ETag"), `"`), err
}

func conditionHeaders(ifMatch, ifNoneMatch []string) http.Header {
	header := http.Header{"If-None-Match": ifNoneMatch} // only "*", which has no quotes
	for _, etag := range ifMatch {
		header.Add("If-Match", `"`+etag+`"`)
	}
	return header
}

func (h httpKV) Get(ctx context.Context, r *pb.GetRequest, _ ...grpc.CallOption) (*pb.GetResponse, error) {
	path := fmt.Sprintf("kv/%s?latest=%t", r.Key, r.Latest)
	value, etag, err := h.send(ctx, http.MethodGet, path, http.Header{}, nil)
	return &pb.GetResponse{Value: value, Etag: etag}, err
}

func (h httpKV) Put(ctx context.Context, r *pb.PutRequest, _ ...grpc.CallOption) (*pb.PutResponse, error) {
	_, etag, err := h.send(ctx, http.MethodPut, fmt.Sprintf("kv/%s?txn=%t", r.Key, r.Txn), conditionHeaders(r.IfMatch, r.IfNoneMatch), r.Value)
	return &pb.PutResponse{Etag: etag}, err
}

func (h httpKV) Delete(ctx context.Context, r *pb.DeleteRequest, _ ...grpc.CallOption) (*pb.DeleteResponse, error) {
	_, _, err := h.send(ctx, http.MethodDelete, "kv/"+string(r.Key), conditionHeaders(r.IfMatch, r.IfNoneMatch), nil)
	return &pb.DeleteResponse{}, err
}

func (h httpKV) Scan(ctx context.Context, r *pb.ScanRequest, _ ...grpc.CallOption) (*pb.ScanResponse, error) {
	path := fmt.Sprintf("scan?prefix=%s&limit=%d&reverse=%t&page_token=%s", r.Prefix, r.Limit, r.Reverse, url.QueryEscape(r.PageToken))
	body, _, err := h.send(ctx, http.MethodGet, path, http.Header{}, nil)
	if err != nil {
		return nil, err
	}
	var page struct {
		Pairs []struct{ Key, Value, ETag string }
		Next  string `json:"next_page_token"`
	}
	err = json.Unmarshal(body, &page)
	resp := &pb.ScanResponse{NextPageToken: page.Next}
	for _, p := range page.Pairs {
		resp.Pairs = append(resp.Pairs, &pb.Pair{Key: []byte(p.Key), Value: []byte(p.Value), Etag: p.ETag})
	}
	return resp, err
}

type jsonObject = map[string]any

func (h httpKV) Batch(ctx context.Context, r *pb.BatchRequest, _ ...grpc.CallOption) (*pb.BatchResponse, error) {
	resp, err := h.post(ctx, "batch", jsonObject{"operations": operationsJSON(r.Operations)})
	return &pb.BatchResponse{Results: resp.GetResults(), CommitTs: resp.GetCommitTs()}, err
}

func (h httpKV) Txn(ctx context.Context, r *pb.TxnRequest, _ ...grpc.CallOption) (*pb.TxnResponse, error) {
	var conditions []jsonObject
	for _, c := range r.Conditions {
		condition := jsonObject{"key": string(c.Key)}
		switch test := c.Test.(type) {
		case *pb.Condition_Exists:
			condition["exists"] = test.Exists
		case *pb.Condition_Value:
			condition["value"] = string(test.Value)
		case *pb.Condition_Etag:
			condition["etag"] = test.Etag
		}
		conditions = append(conditions, condition)
	}
	return h.post(ctx, "txn", jsonObject{"conditions": conditions, "success": operationsJSON(r.Success), "failure": operationsJSON(r.Failure)})
}

func operationsJSON(ops []*pb.Operation) (all []jsonObject) {
	for _, op := range ops {
		object := jsonObject{"op": strings.ToLower(op.Op.String()), "key": string(op.Key)}
		if op.Op == pb.Operation_PUT {
			object["value"] = string(op.Value)
		}
		if op.TtlSeconds != 0 {
			object["ttl_seconds"] = op.TtlSeconds
		}
		all = append(all, object)
	}
	return all
}

func (h httpKV) post(ctx context.Context, path string, req jsonObject) (*pb.TxnResponse, error) {
	body, err := json.Marshal(req)
	if err == nil {
		body, _, err = h.send(ctx, http.MethodPost, path, http.Header{"Content-Type": {"application/json"}}, body)
	}
	if err != nil {
		return nil, err
	}
	var answer struct {
		Succeeded bool
		CommitTS  uint64 `json:"commit_ts,string"`
		Results   []struct{ Value, ETag string }
	}
	err = json.Unmarshal(body, &answer)
	resp := &pb.TxnResponse{Succeeded: answer.Succeeded, CommitTs: answer.CommitTS}
	for _, r := range answer.Results {
		resp.Results = append(resp.Results, &pb.Result{Value: []byte(r.Value), Etag: r.ETag})
	}
	return resp, err
}
