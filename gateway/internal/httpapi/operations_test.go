package httpapi

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

var opaque = regexp.MustCompile(`"(etag|position|next_page_token|commit_ts)":"[^"]+"`)

func TestBatchesTransactionsAndScans(t *testing.T) {
	f := start(t)
	f.cluster.KeyspaceOfKind("shop", "both")
	const in = "?keyspace=shop&txn=true"
	responds := func(line, body, want string) response {
		t.Helper()
		got := f.expect(200, line, body)
		require.JSONEq(t, want, opaque.ReplaceAllString(got.body, `"$1":"..."`))
		return got
	}
	etag := f.expect(204, "PUT /v1/kv/a"+in, "hex:61").Get("ETag")
	f.expect(404, "GET /v1/kv/a?keyspace=shop", "")
	responds("POST /v1/batch"+in,
		`{"operations":[{"op":"put","key":{"base64":"/w=="},"value":""},{"op":"get","key":"a"},{"op":"get","key":"b"},{"op":"delete","key":"c"}]}`,
		`{"results":[{"etag":"..."},{"found":true,"value":"hex:61","etag":"...","commit_ts":"..."},{"found":false},{}],"commit_ts":"..."}`)
	txn := `{"keyspace":"shop","txn":true,
		"conditions":[{"key":"a","etag":` + etag + `},{"key":"a","value":"hex:61"},{"key":"b","exists":false}],
		"success":[{"op":"put","key":"b","value":"\ud83d\ude00\n"}],"failure":[{"op":"get","key":"b"}]}`
	responds("POST /v1/txn", txn, `{"succeeded":true,"results":[{"etag":"..."}],"position":"...","commit_ts":"..."}`)
	responds("POST /v1/txn", txn, `{"succeeded":false,"results":[{"found":true,"value":"😀\n","etag":"...","commit_ts":"..."}],"position":"..."}`)

	page := responds("GET /v1/scan"+in+"&limit=2&keys_only=true", "", `{"pairs":[{"key":"a","commit_ts":"..."},{"key":"b","commit_ts":"..."}],"next_page_token":"...","position":"..."}`)
	responds("GET /v1/scan"+in+"&page_token="+f.member(page, "next_page_token"), "",
		`{"pairs":[{"key":{"base64":"/w=="},"value":"","etag":"...","commit_ts":"..."}],"position":"..."}`)
	responds("GET /v1/scan"+in+"&start=a&end=%ff&reverse=true&keys_only=true", "", `{"pairs":[{"key":"b","commit_ts":"..."},{"key":"a","commit_ts":"..."}],"position":"..."}`)
	f.expect(204, "DELETE /v1/kv/a"+in, "")
	responds("GET /v1/scan"+in+"&prefix=a", "", `{"pairs":[],"position":"..."}`)
}
