package httpapi

import (
	"net/http"
	"strconv"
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
	var parameters fields
	if r.URL.RawQuery != "" {
		parameters = scope(&t.keyspace, &t.txn, append(more, bind("key", &t.key))...)
		if err := parseQuery(r.URL.RawQuery, parameters); err != nil {
			return t, err
		}
	}

	path := routePath(r)
	switch inPath := strings.TrimPrefix(r.URL.Path[len(path):], "/"); {
	case inPath != "" && t.key != nil:
		return t, core.Invalid(`the key is given twice: in the path, and as the parameter "key"`)
	case inPath != "":
		t.key = []byte(inPath)
	case t.key == nil && parameters.count("prefix") > 0: // which takes the place of the key
	case len(t.key) == 0:
		return t, core.Invalid("the key is empty: use %s/KEY or %[1]s?key=KEY, or list the keys with /v1/scan", path)
	}

	t.match, t.noneMatch, err = parseConditions(r.Header)
	return t, err
}

func (x *exchange) get() error {
	var at []byte
	var latest bool
	t, err := parseTarget(x.r, bind("at", &at), bind("latest", &latest))
	if err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}

	req := &gatewaypb.GetRequest{Keyspace: t.keyspace, Txn: t.txn, Latest: latest}
	if at == nil {
		req.Key = t.key
	} else {
		req.Past = &gatewaypb.PastKey{Key: t.key, At: string(at)}
	}
	resp, err := x.call.Get(x.r.Context(), req)
	if err != nil {
		return err
	}

	if t.match != nil && !matches(t.match, resp.Etag) {
		return reject(http.StatusPreconditionFailed, errcode.FailedPrecondition, "the key has none of the ETags in If-Match")
	}
	x.setETag(resp.Etag)
	x.setExpiry(resp.TtlSeconds, resp.Deadline)
	x.setCommit(resp.CommitTs)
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
	x.setCommit(resp.CommitTs)
	x.writeHeader(http.StatusNoContent, "")
	return nil
}

func (x *exchange) delete() error {
	var prefix []byte
	var more fields
	if x.r.URL.Path == keyPath {
		more = fields{bind("prefix", &prefix)}
	}
	t, err := parseTarget(x.r, more...)
	if err != nil {
		return err
	}
	if prefix != nil && len(prefix) == 0 {
		return core.Invalid("the prefix is empty: give one, or delete all keys with flotilla kv rm --all")
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}

	resp, err := x.call.Delete(x.r.Context(), &gatewaypb.DeleteRequest{
		Keyspace: t.keyspace, Txn: t.txn, Key: t.key, IfMatch: t.match, IfNoneMatch: t.noneMatch, Prefix: prefix,
	})
	if err != nil {
		return err
	}

	x.setCommit(resp.CommitTs)
	if prefix == nil {
		x.writeHeader(http.StatusNoContent, "")
		return nil
	}
	x.respondJSON(func(e *encoder) {
		e.number("deleted", resp.Deleted)
		e.commit(resp.CommitTs)
	})
	return nil
}

func (x *exchange) increment() error {
	amount := &gatewaypb.Operation_Delta{Delta: 1}
	op := &gatewaypb.Operation{Op: gatewaypb.Operation_INCREMENT, Amount: amount}
	t, err := parseTarget(x.r, bind("delta", &amount.Delta), bind("ttl_seconds", &op.TtlSeconds))
	if err != nil {
		return err
	}
	if err := x.admitEmpty(); err != nil {
		return err
	}

	op.Key = t.key
	resp, err := x.call.Increment(x.r.Context(), t.keyspace, t.txn, op)
	if err != nil {
		return err
	}

	result := resp.Results[0]
	x.setETag(result.Etag)
	x.setExpiry(result.TtlSeconds, result.Deadline)
	x.setCommit(resp.CommitTs)
	x.respond(http.StatusOK, "application/octet-stream", result.Value)
	return nil
}

func (x *exchange) setExpiry(ttlSeconds uint64, deadline string) {
	if deadline != "" {
		x.w.Header().Set("Flotilla-Ttl-Seconds", strconv.FormatUint(ttlSeconds, 10))
		x.w.Header().Set("Flotilla-Deadline", deadline)
	}
}

func (x *exchange) setCommit(ts uint64) {
	if ts != 0 {
		x.w.Header().Set("Flotilla-Commit-Ts", strconv.FormatUint(ts, 10))
	}
}
