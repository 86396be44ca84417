package httpapi

import (
	"net/http"
	"strings"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// A target is what the URL and the headers say about a request for one key.
type target struct {
	keyspace         string
	txn              bool
	key              []byte
	match, noneMatch []string
}

func parseTarget(r *http.Request, more ...field) (t target, err error) {
	if r.URL.RawQuery != "" {
		if err := parseQuery(r.URL.RawQuery, scope(&t.keyspace, &t.txn, append(more, bind("key", &t.key))...)); err != nil {
			return t, err
		}
	}
	switch inPath := strings.TrimPrefix(r.URL.Path[len(keyPath):], "/"); {
	case inPath != "" && t.key != nil:
		return t, core.Invalid(`the key is given twice: in the path, and as the parameter "key"`)
	case inPath != "":
		t.key = []byte(inPath)
	case len(t.key) == 0:
		return t, core.Invalid("the key is empty: use /v1/kv/KEY or /v1/kv?key=KEY, or list the keys with /v1/scan")
	}
	t.match, t.noneMatch, err = parseConditions(r.Header)
	return t, err
}

func (x *exchange) get() error {
	t, err := parseTarget(x.r)
	if err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}
	resp, err := x.call.Get(x.r.Context(), &gatewaypb.GetRequest{Keyspace: t.keyspace, Txn: t.txn, Key: t.key})
	if err != nil {
		return err
	}
	if t.match != nil && !matches(t.match, resp.Etag) {
		return reject(http.StatusPreconditionFailed, errcode.FailedPrecondition, "the key has none of the ETags in If-Match")
	}
	x.setETag(resp.Etag)
	if matches(t.noneMatch, resp.Etag) {
		x.writeHeader(http.StatusNotModified, "")
	} else {
		x.respond(http.StatusOK, "application/octet-stream", resp.Value)
	}
	return nil
}

func (x *exchange) put() error {
	var ttl uint64
	t, err := parseTarget(x.r, bind("ttl_seconds", &ttl))
	if err != nil {
		return err
	}
	value, err := x.admitBody(valueBody)
	if err != nil {
		return err
	}
	resp, err := x.call.Put(x.r.Context(), &gatewaypb.PutRequest{
		Keyspace: t.keyspace, Txn: t.txn, Key: t.key, IfMatch: t.match, IfNoneMatch: t.noneMatch, Value: value, TtlSeconds: ttl,
	})
	if err != nil {
		return err
	}
	x.setETag(resp.Etag)
	x.writeHeader(http.StatusNoContent, "")
	return nil
}

func (x *exchange) delete() error {
	t, err := parseTarget(x.r)
	if err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}
	req := &gatewaypb.DeleteRequest{Keyspace: t.keyspace, Txn: t.txn, Key: t.key, IfMatch: t.match, IfNoneMatch: t.noneMatch}
	if _, err := x.call.Delete(x.r.Context(), req); err != nil {
		return err
	}
	x.writeHeader(http.StatusNoContent, "")
	return nil
}
