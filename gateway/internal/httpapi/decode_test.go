package httpapi

import (
	"bytes"
	"encoding/json"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

func decodeTxn(body []byte) error {
	var req gatewaypb.TxnRequest
	return decode(body, scope(&req.Keyspace, &req.Txn, bind("conditions", &req.Conditions), bind("success", &req.Success)))
}

var badJSON = []struct{ body, says string }{
	{" ", "the body is empty"},
	{`null`, "the body must be a JSON object"},
	{`{}{}`, "continues after"},
	{`{"success":[`, "not valid JSON at offset 12"},
	{`{"txn":true,}`, "not valid JSON"},
	{"\xff\xfe{\x00}\x00", "in UTF-8"},
	{"\x00{\x00}", "in UTF-8"},
	{"{\"keyspace\":\"\xe9\"}", "not valid UTF-8"},
	{`{"success":[{"key":"\ud800 alone"}]}`, "surrogate"},
	{`{"success":[{"key":"\udc00"}]}`, "surrogate"},
	{`{"Conditions":[]}`, `"Conditions" is unknown`},
	{`{"conditions":[],"\u0063onditions":[]}`, `"conditions" is given twice`},
	{`{"txn":"true"}`, `"txn" must be true or false`},
	{`{"success":{}}`, `"success" must be an array`},
	{`{"success":[null]}`, `"success/0" must be a JSON object`},
	{`{"success":[{"op":"get","key":"a"},{"ttl":1}]}`, `"success/1/ttl" is unknown`},
	{`{"success":[{"op":"set","key":"a"}]}`, "use get, put, delete, increment or delete_range"},
	{`{"success":[{"delta":0.5}]}`, "whole number"},
	{`{"success":[{"delta":9223372036854775808}]}`, "fits in 64 bits"},
	{`{"success":[{"op":"get"}]}`, `"success/0" needs the field key`},
	{`{"success":[{"op":"put","key":"a"}]}`, "needs the field value"},
	{`{"success":[{"value":null}]}`, `"success/0/value" must be a string`},
	{`{"success":[{"value":{"name":"Ada"}}]}`, "send it as a string"},
	{`{"success":[{"value":{"base64":"!"}}]}`, "must be standard base64"},
	{`{"success":[{"ttl_seconds":0.5}]}`, "whole number"},
	{`{"conditions":[{"key":"a"}]}`, "exactly one"},
	{`{"conditions":[{"key":"a","exists":true,"value":""}]}`, "exactly one"},
}

func TestBadJSONIsExplained(t *testing.T) {
	for _, c := range badJSON {
		require.ErrorContains(t, decodeTxn([]byte(c.body)), c.says, c.body)
	}
	require.NoError(t, decodeTxn([]byte("\uFEFF{\r\n\"conditions\": null\r\n}\r\n")))
}

func TestTinyElementsTakeLittleMemory(t *testing.T) {
	const get = `{"op":"get","key":"a"}`
	require.NoError(t, decodeTxn([]byte(`{"success":[`+strings.Repeat(get+",", core.MaxOperations-1)+get+"]}")))
	for element, status := range map[string]int{get + ",": 413, "{},": 400, "0,": 400, "[": 400} {
		body := []byte(`{"success":[` + strings.Repeat(element, int(jsonBody.limit)/len(element)))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := decodeTxn(body)
		runtime.ReadMemStats(&after)
		require.Equal(t, status, describe(err).HTTP)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(len(body)))
	}
}

func requireClearError(t *testing.T, err error) {
	f := describe(err)
	require.Equal(t, errcode.InvalidRequest, f.Code)
	require.True(t, len(f.Message) < 2000 && utf8.ValidString(f.Message) && !strings.ContainsFunc(f.Message, marksBinary), "%q", f.Message)
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"conditions":[{"key":"a","etag":"*"}],"success":[{"op":"put","key":{"base64":"AA=="},"value":"v","ttl_seconds":1}]}`))
	for _, c := range badJSON {
		f.Add([]byte(c.body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if err := decodeTxn(bytes.Clone(body)); err != nil {
			requireClearError(t, err)
		} else {
			require.True(t, json.Valid(bytes.TrimPrefix(body, []byte("\uFEFF"))))
		}
	})
}

func FuzzDataIsReadBack(f *testing.F) {
	for _, seed := range []string{"", "hex:61", "\x00", "\xed\xa0\x80", "\r\n\u2028", "\u0085", "\uFFFD", `{"base64":""}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var line bytes.Buffer
		require.NoError(t, encode(&line, func(e *encoder) { e.data("key", data) }))
		require.Equal(t, line.Len()-1, strings.IndexAny(line.String(), "\r\n\u0085\u2028"))
		var got []byte
		require.NoError(t, decode(line.Bytes(), fields{bind("key", &got)}))
		require.Equal(t, string(data), string(got))
	})
}
