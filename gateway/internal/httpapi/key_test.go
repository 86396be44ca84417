package httpapi

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway/internal/core"
)

func TestKeysArriveWhole(t *testing.T) {
	f := start(t)
	for path, key := range map[string]string{
		"a//b": "a//b", "..": "..", ".": ".", "a/../b/": "a/../b/", "/": "/", "%2Fx": "/x", "%252F": "%2F", "a+b": "a+b", "a%20b": "a b",
		"%00": "\x00", "%ff%FE": "\xff\xfe", "%3F%23;&=": "?#;&=", "grüße": "grüße", "hex:61": "hex:61", "%0D%0A": "\r\n",
		strings.Repeat("%01", core.MaxKey): strings.Repeat("\x01", core.MaxKey),
	} {
		f.expect(204, "PUT /v1/kv/"+path, key, "Content-Type: application/x-www-form-urlencoded")
		stored, _, err := f.cluster.Client().Get(t.Context(), []byte(key))
		require.NoError(t, err)
		require.Equal(t, key, string(stored))
		require.Equal(t, key, f.expect(200, "GET /v1/kv?key="+url.QueryEscape(key), "").body)
		f.expect(204, "DELETE /v1/kv/"+path, "")
		f.expect(404, "GET /v1/kv/"+path, "")
	}
}

func TestValuesExpire(t *testing.T) {
	f := start(t)
	f.cluster.SplitRaw()
	f.expect(204, "PUT /v1/kv/a?ttl_seconds=3600", "hello")
	f.expect(200, "POST /v1/batch", `{"operations":[{"op":"put","key":"b","value":"v","ttl_seconds":3600}]}`)
	f.expect(204, "PUT /v1/kv/c", "")
	require.Equal(t, "5", f.expect(200, "HEAD /v1/kv/a", "").Get("Content-Length"))
	w := f.watch("prefix=a")
	require.NotEmpty(t, w.until("put").data["expires_unix"])
	require.Empty(t, w.until("resolved").id, "a watch of raw keys cannot be resumed")
	f.cluster.Advance(2 * time.Hour)
	require.JSONEq(t, `{"pairs":[{"key":"c"}]}`, f.expect(200, "GET /v1/scan?keys_only=true", "").body)
}

func TestConditions(t *testing.T) {
	f := start(t)
	f.expect(412, "PUT /v1/kv/k", "old", "If-Match: *")
	f.expect(404, "GET /v1/kv/k", "", "If-Match: *")
	etag := f.expect(204, "PUT /v1/kv/k", "old", "If-None-Match: *").Get("ETag")
	require.Equal(t, etag, f.expect(304, "GET /v1/kv/k", "", "If-None-Match: "+etag).Get("ETag"))
	try := func(lines string, read, write int) {
		t.Helper()
		headers := strings.Split(strings.ReplaceAll(lines, "TAG", etag), "\n")
		f.expect(read, "GET /v1/kv/k", "", headers...)
		if write == 204 {
			f.expect(write, "PUT /v1/kv/k", "old", headers...)
			f.expect(write, "DELETE /v1/kv/k", "", headers...)
			f.expect(write, "PUT /v1/kv/k", "old", "If-None-Match: *")
			return
		}
		f.expect(write, "PUT /v1/kv/k", "new", headers...)
		f.expect(write, "DELETE /v1/kv/k", "", headers...)
		require.Equal(t, "old", f.expect(200, "GET /v1/kv/k", "").body)
	}
	try(`If-Match: TAG`, 200, 204)
	try(`If-Match: *`, 200, 204)
	try(`If-Match: ,"a,b" , W/"c",,TAG,`, 200, 204)
	try("If-Match: \"a\"\nIf-Match: TAG", 200, 204)
	try(`If-Match: W/TAG`, 412, 412)
	try(`If-Match: "a"`, 412, 412)
	try(`If-None-Match: "a"`, 200, 204)
	try(`If-None-Match: "a", W/TAG`, 304, 412)
	try(`If-None-Match: *`, 304, 412)
	try("If-Match: \"a\"\nIf-None-Match: TAG", 412, 412)
	try("If-Match: TAG\nIf-None-Match: TAG", 304, 412)
	try("If-Match: "+strings.Repeat("TAG,", core.MaxETags+1), 413, 413)
	for _, malformed := range []string{``, `,`, `""`, `"*"`, `W/`, `"a`, `a"`, `"TAG"`, `*, TAG`, `TAG TAG`, `w/TAG`, `"a b"`, etag[1:33]} {
		try("If-Match: "+malformed, 400, 400)
		try("If-None-Match: "+malformed, 400, 400)
	}
}

func FuzzETags(f *testing.F) {
	for _, seed := range []string{``, `*`, `"a", W/"b"`, `,`, `W/"*"`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, line string) {
		for _, header := range []string{ifMatch, ifNoneMatch} {
			if tags, err := parseETags(header, []string{line}); err == nil {
				require.NotEmpty(t, tags, "the condition is lost")
				require.Equal(t, strings.TrimSpace(line) == "*", matches(tags, ""))
			}
		}
	})
}

func FuzzQuery(f *testing.F) {
	for _, seed := range []string{"key=a+%2B&limit=1&txn=true", "key=%", "key=a;b&&", "keyspace=%ff"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, query string) {
		var key []byte
		if err := parseQuery(query, scope(new(string), new(bool), bind("key", &key), bind("limit", new(uint32)))); err != nil {
			requireClearError(t, err)
		} else if standard, err := url.ParseQuery(query); err == nil {
			require.Equal(t, standard.Get("key"), string(key))
		}
	})
}
