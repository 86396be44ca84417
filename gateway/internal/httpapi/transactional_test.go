package httpapi

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	commitHeader   = "Flotilla-Commit-Ts"
	deadlineHeader = "Flotilla-Deadline"
)

func TestEveryReadShowsTheDeadlineOfEveryWrite(t *testing.T) {
	f := start(t)
	earliest := time.Now().Add(time.Hour)
	f.expect(204, "PUT /v1/kv/a?txn=true&ttl_seconds=3600", "1")
	f.expect(204, "PUT /v1/kv/b?ttl_seconds=3600", "1", "If-None-Match: *")
	f.expect(200, "POST /v1/batch", `{"operations":[{"op":"put","key":"c","value":"1","ttl_seconds":3600}]}`)
	f.expect(200, "POST /v1/txn", `{"success":[{"op":"put","key":"d","value":"1","ttl_seconds":3600}]}`)
	f.expect(200, "POST /v1/increment/e?ttl_seconds=3600", "")

	for _, key := range strings.Split("abcde", "") {
		got := f.expect(200, "GET /v1/kv/"+key, "")
		text := got.Get(deadlineHeader)
		deadline, err := time.Parse(time.RFC3339, text)
		require.NoError(t, err)
		require.WithinRange(t, deadline, earliest, time.Now().Add(time.Hour+time.Second))
		require.Regexp(t, `^3\d{3}$`, got.Get("Flotilla-Ttl-Seconds"))

		shown := `"ttl_seconds":3\d{3},"deadline":"` + text
		require.Regexp(t, shown, f.expect(200, "GET /v1/scan?keys_only=true&prefix="+key, "").body)
		require.Regexp(t, shown, f.expect(200, "POST /v1/txn", `{"success":[{"op":"get","key":"`+key+`"}]}`).body)
		require.Equal(t, text, f.watch("contents=true&key=" + key).until("put").data["deadline"])

		require.Equal(t, text, f.expect(200, "POST /v1/increment/"+key+"?ttl_seconds=5", "").Get(deadlineHeader))
		require.Equal(t, text, f.expect(200, "HEAD /v1/kv/"+key, "").Get(deadlineHeader))

		f.expect(204, "PUT /v1/kv/"+key, "1")
		require.Empty(t, f.expect(200, "POST /v1/increment/"+key+"?ttl_seconds=5", "").Get(deadlineHeader))
	}
}

func TestIncrements(t *testing.T) {
	f := start(t)
	require.Equal(t, "1", f.expect(200, "POST /v1/increment/n", "").body)
	require.Equal(t, "1", f.expect(200, "POST /v1/increment/n?delta=0", "").body)
	require.Equal(t, "-4", f.expect(200, "POST /v1/increment?key=n&delta=-5", "").body)

	got := f.expect(200, "POST /v1/batch", `{"operations":[
		{"op":"get","key":"n"}, {"op":"increment","key":"n"}, {"op":"get","key":"n"},
		{"op":"put","key":"n","value":"10"}, {"op":"increment","key":"n","delta":2},
		{"op":"delete","key":"n"}, {"op":"increment","key":"n","delta":9223372036854775807}]}`)
	require.Regexp(t, `"-4".*"-3".*"-3".*"12".*"9223372036854775807"`, got.body)

	require.Contains(t, f.expect(400, "POST /v1/increment/n", "").body, "overflow")
	got = f.expect(400, "POST /v1/txn", `{"success":[{"op":"put","key":"t","value":"x"},{"op":"increment","key":"t"}]}`)
	require.Contains(t, got.body, "not a decimal integer")
	f.expect(404, "GET /v1/kv/t", "")
}

func TestRawKeysHaveNoIncrementsAndNoPast(t *testing.T) {
	f := start(t)
	f.cluster.SplitRaw()
	require.Empty(t, f.expect(204, "PUT /v1/kv/n?ttl_seconds=3600", "1").Get(commitHeader))
	for line, body := range map[string]string{
		"POST /v1/increment/n": "",
		"POST /v1/batch":       `{"operations":[{"op":"delete","key":"n"},{"op":"increment","key":"n"}]}`,
		"GET /v1/kv/n?at=1s":   "",
		"GET /v1/scan?at=1s":   "",
	} {
		require.Equal(t, errcode.WrongDataKind, f.expect(409, line, body).Get(errcode.Header))
	}
	require.Regexp(t, `"value":"1".*"ttl_seconds":3\d{3}`, f.expect(200, "GET /v1/scan", "").body)
}

func TestEveryWriteIsVisibleFromItsCommitTime(t *testing.T) {
	f := start(t)
	commits := []string{
		f.expect(204, "PUT /v1/kv/k?txn=true", "1").Get(commitHeader),
		f.expect(200, "POST /v1/increment/k", "").Get(commitHeader),
		f.member(f.expect(200, "POST /v1/batch", `{"operations":[{"op":"increment","key":"k"}]}`), "commit_ts"),
		f.expect(204, "DELETE /v1/kv/k", "").Get(commitHeader),
		f.member(f.expect(200, "POST /v1/txn", `{"success":[{"op":"put","key":"k","value":"4"}]}`), "commit_ts"),
		f.member(f.expect(200, "DELETE /v1/kv?prefix=k", ""), "commit_ts"),
	}
	has := func(at uint64, want string) {
		line := fmt.Sprint("GET /v1/kv/k?at=", at)
		if want == "" {
			f.expect(404, line, "")
		} else {
			require.Equal(t, want, f.expect(200, line, "").body)
		}
	}

	values := []string{"", "1", "2", "3", "", "4", ""}
	for i, text := range commits {
		commit, err := strconv.ParseUint(text, 10, 64)
		require.NoError(t, err)
		has(commit-1, values[i])
		has(commit, values[i+1])
	}
}

func TestAllPagesShowThePast(t *testing.T) {
	f := start(t)
	f.expect(204, "PUT /v1/kv/a?txn=true", "old")
	commit := f.expect(204, "PUT /v1/kv/b", "old").Get(commitHeader)
	position, err := client.ParsePosition(f.member(f.expect(200, "GET /v1/scan", ""), "position"))
	require.NoError(t, err)
	f.cluster.Advance(time.Hour)
	later := f.expect(204, "PUT /v1/kv/b", "new").Get(commitHeader)

	require.Equal(t, "new", f.expect(200, "GET /v1/kv/b?latest=true", "").body)
	f.expect(404, "GET /v1/kv/missing?latest=true", "")
	f.expect(400, "GET /v1/kv/b?latest=true&at="+commit, "")

	for _, at := range []string{commit, position.String(), position.Time.Time().UTC().Format(time.RFC3339Nano), "30m"} {
		first := f.expect(200, "GET /v1/scan?limit=1&at="+at, "")
		next := "GET /v1/scan?page_token=" + f.member(first, "next_page_token")
		require.Contains(t, f.expect(200, next+"&at="+at, "").body, `[{"key":"b","value":"old"`)
		f.expect(400, next+"&at="+later, "")
	}
}

func TestDeletingAPrefixSparesItsNeighbours(t *testing.T) {
	f := start(t)
	f.cluster.KeyspaceOfKind("shop", "both")
	ops := `{"op":"put","key":"a","value":""},{"op":"put","key":"a0","value":""}`
	for i := range 1100 { // more than one group of raw keys
		ops += fmt.Sprintf(`,{"op":"put","key":"a/%d","value":""}`, i)
	}

	for _, in := range []string{"?keyspace=shop&txn=false", "?keyspace=shop&txn=true"} {
		f.expect(200, "POST /v1/batch"+in, `{"operations":[`+ops+`]}`)
		require.Contains(t, f.expect(200, "DELETE /v1/kv"+in+"&prefix=a/", "").body, `"deleted":1100`)
		require.JSONEq(t, `{"deleted":0}`, f.expect(200, "DELETE /v1/kv"+in+"&prefix=a/", "").body)
		require.Regexp(t, `\[\{"key":"a"[^}]*\},\{"key":"a0"[^}]*\}\]`, f.expect(200, "GET /v1/scan"+in+"&keys_only=true", "").body)
	}
}

func TestAWatchOfOneKeyOmitsLongerKeys(t *testing.T) {
	f := start(t)
	w := f.watch("txn=true&transactions=true&key=a")
	w.until("resolved")
	for _, key := range []string{"A", "a%00", "ab", "a"} {
		f.expect(204, "PUT /v1/kv/"+key+"?txn=true", "")
	}
	require.Equal(t, "a", w.until("put").data["key"])
}

func TestHeadersOfRequests(t *testing.T) {
	f := start(t)
	f.cluster.Keyspace("shop")
	f.expect(204, "PUT /v1/kv/a", "1", keyspaceHeader+": shop")
	f.expect(404, "GET /v1/kv/a", "")
	f.expect(200, "GET /v1/kv/a?keyspace=shop", "", keyspaceHeader+": other")
	f.expect(400, "PUT /v1/kv/a", "1", keyspaceHeader+": ")

	for _, header := range []string{"Flotilla-Ttl-Seconds: 5", deadlineHeader + ": 2030-01-01T00:00:00Z"} {
		require.Contains(t, f.expect(400, "PUT /v1/kv/a", "1", header).body, "use ttl_seconds")
	}
}

func TestRawClusterDoesNotAdviseTransactions(t *testing.T) {
	f := start(t)
	f.cluster.SplitRaw()
	require.Contains(t, f.expect(409, "POST /v1/increment/a", "").body, "a new cluster for transactions")
}

func TestOnlyAWriteMakesANewClusterTransactional(t *testing.T) {
	f := start(t)
	kindOfCluster := func() kind.Kind {
		config, err := f.scheduler.GetClusterConfig(t.Context())
		require.NoError(t, err)
		return kind.Of(config.XXX_unrecognized)
	}

	f.expect(404, "GET /v1/kv/a", "")
	f.expect(404, "GET /v1/kv/a?latest=true", "")
	f.expect(200, "GET /v1/scan", "")
	f.expect(200, "POST /v1/batch", `{"operations":[{"op":"get","key":"a"},{"op":"get","key":"b"}]}`)
	f.expect(200, "POST /v1/txn", `{"success":[{"op":"get","key":"a"}]}`)
	f.watch("key=a").until("resolved")
	require.Equal(t, kind.Undecided, kindOfCluster())

	f.expect(204, "PUT /v1/kv/a", "1")
	require.Equal(t, kind.Transactional, kindOfCluster())
	require.Equal(t, "1", f.expect(200, "GET /v1/kv/a", "").body)
}
