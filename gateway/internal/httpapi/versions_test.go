package httpapi

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// holds reports whether a condition holds, in a transaction that writes another key.
func (f *fixture) holds(format string, args ...any) bool {
	f.Helper()
	body := `{"conditions":[` + fmt.Sprintf(format, args...) + `],"success":[{"op":"put","key":"~","value":""}]}`
	return strings.Contains(f.expect(200, "POST /v1/txn", body).body, `"succeeded":true`)
}

func TestACommitTimestampSeesAValueThatChangedBack(t *testing.T) {
	f := start(t)
	require.True(t, f.holds(`{"key":"k","commit_ts":"0"}`))
	written := f.expect(204, "PUT /v1/kv/k", "a")
	commit := written.Get(commitHeader)

	require.Equal(t, commit, f.expect(200, "GET /v1/kv/k", "").Get(commitHeader))
	require.Equal(t, commit, f.expect(200, "GET /v1/kv/k?latest=true", "").Get(commitHeader))
	shown := `"commit_ts":"` + commit + `"}`
	require.Contains(t, f.expect(200, "GET /v1/scan?keys_only=true", "").body, shown)
	require.Contains(t, f.expect(200, "POST /v1/batch", `{"operations":[{"op":"get","key":"k"}]}`).body, shown)

	for range 2 { // the first commit leaves a lock record on the key, which is no change
		require.True(t, f.holds(`{"key":"k","commit_ts":%q}`, commit))
	}
	require.False(t, f.holds(`{"key":"k","commit_ts":"0"}`))

	// An increment makes the transaction lock its keys first, so the timestamp comes from the lock.
	locking := `{"conditions":[{"key":"k","commit_ts":"` + commit + `"}],"success":[{"op":"increment","key":"n"}]}`
	require.Contains(t, f.expect(200, "POST /v1/txn", locking).body, `"succeeded":true`)

	f.expect(204, "PUT /v1/kv/k", "b")
	f.expect(204, "PUT /v1/kv/k", "a")
	require.True(t, f.holds(`{"key":"k","etag":%s}`, written.Get("Etag")))
	require.False(t, f.holds(`{"key":"k","commit_ts":%q}`, commit))
	require.False(t, f.holds(`{"key":"k","unchanged_since":%q}`, commit))
	require.Contains(t, f.expect(200, "POST /v1/txn", locking).body, `"succeeded":false`)
}

func TestSeveralRequestsReadOneSnapshot(t *testing.T) {
	f := start(t)
	f.expect(204, "PUT /v1/kv/job/1?txn=true", "old")
	at := f.member(f.expect(200, "POST /v1/txn", `{"success":[{"op":"get","key":"missing"}]}`), "position")
	require.True(t, f.holds(`{"prefix":"job/","unchanged_since":%q}`, at))
	require.False(t, f.holds(`{"unchanged_since":%q}`, at), "the condition before has written a key")

	f.expect(204, "PUT /v1/kv/job/2", "new")
	got := f.expect(200, "POST /v1/txn", `{"at":"`+at+`","success":[{"op":"get","key":"job/1"},{"op":"get","key":"job/2"}]}`)
	require.Regexp(t, `"old".*\{"found":false\}`, got.body)
	require.Equal(t, at, f.member(got, "position"))

	require.False(t, f.holds(`{"prefix":"job/","unchanged_since":%q}`, at))
	require.True(t, f.holds(`{"start":"job/","end":"job/2","unchanged_since":%q}`, at))

	deletion := `{"success":[{"op":"delete_range","prefix":"job/"}]}`
	require.Regexp(t, `\[\{"deleted":2\}\].*commit_ts`, f.expect(200, "POST /v1/txn", deletion).body)
	again := f.expect(200, "POST /v1/txn", deletion).body
	require.Contains(t, again, `{"deleted":0}`)
	require.NotContains(t, again, "commit_ts")
}

func TestBadRangesAndVersionsAreRejected(t *testing.T) {
	f := start(t)
	f.cluster.KeyspaceOfKind("cache", "raw")
	raw := f.expect(409, "POST /v1/batch?keyspace=cache", `{"operations":[{"op":"delete_range","prefix":"a"}]}`)
	require.Contains(t, raw.body, "raw keys have no delete_range")

	for body, want := range map[string]string{
		`{"success":[{"op":"delete_range"}]}`:                               "would delete all keys",
		`{"success":[{"op":"delete_range","prefix":"","end":""}]}`:          "would delete all keys",
		`{"success":[{"op":"delete_range","key":"a","end":"b"}]}`:           "takes no key",
		`{"failure":[{"op":"delete_range","start":"b","end":"a"}]}`:         "start is after end",
		`{"success":[{"op":"delete","key":"a","end":"b"}]}`:                 "only delete_range takes a range",
		`{"success":[{"op":"delete","prefix":"a"}]}`:                        "needs the field key",
		`{"conditions":[{"prefix":"a","exists":true}]}`:                     "needs the field key",
		`{"conditions":[{"key":"a","end":"b","unchanged_since":"5m"}]}`:     "and no key",
		`{"conditions":[{"key":"","unchanged_since":"5m"}]}`:                "key is missing",
		`{"conditions":[{"key":"a","commit_ts":471396812165742594}]}`:       "must be a string",
		`{"conditions":[{"key":"a","commit_ts":""}]}`:                       "no timestamp",
		`{"conditions":[{"prefix":"a","unchanged_since":""}]}`:              "not a time",
		`{"conditions":[{"unchanged_since":"2200-01-01T00:00:00Z"}]}`:       "ahead of the scheduler",
		`{"at":"","success":[{"op":"get","key":"a"}]}`:                      "not a time",
		`{"at":"5m","success":[{"op":"delete","key":"a"}]}`:                 "can only read",
		`{"at":"5m","conditions":[{"key":"a","exists":true}],"success":[]}`: "can only read",
	} {
		require.Contains(t, f.expect(400, "POST /v1/txn", body).body, want, body)
	}
}
