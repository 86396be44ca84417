package tuple

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// vectors is the file that the clients of all languages are tested with. Its valid keys are in order.
type vectors struct {
	Valid []struct {
		Elements []map[string]string
		Key      string
	}
	Invalid []string
}

func readVectors(t testing.TB) (v vectors) {
	data, err := os.ReadFile("testdata/vectors.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &v))
	require.NotEmpty(t, v.Valid)
	return v
}

func fromHex(t testing.TB, text string) []byte {
	data, err := hex.DecodeString(text)
	require.NoError(t, err)
	return data
}

func elementOf(t *testing.T, e map[string]string) any {
	if text, ok := e["string"]; ok {
		return text
	}
	if text, ok := e["bytes"]; ok {
		return fromHex(t, text)
	}
	if n, err := strconv.ParseInt(e["int"], 10, 64); err == nil {
		return n
	}
	n, err := strconv.ParseUint(e["int"], 10, 64)
	require.NoError(t, err)
	return n
}

func TestVectors(t *testing.T) {
	v := readVectors(t)
	for i, valid := range v.Valid {
		var elements []any
		for _, e := range valid.Elements {
			elements = append(elements, elementOf(t, e))
		}
		require.Equal(t, valid.Key, hex.EncodeToString(Pack(elements...)))

		unpacked, err := Unpack(fromHex(t, valid.Key))
		require.NoError(t, err, valid.Key)
		require.Equal(t, elements, unpacked)
		if i > 0 {
			require.Less(t, v.Valid[i-1].Key, valid.Key)
		}
	}

	for _, invalid := range v.Invalid {
		_, err := Unpack(fromHex(t, invalid))
		require.ErrorContains(t, err, "no tuple", invalid)
	}
}

func TestPackTakesEveryIntegerType(t *testing.T) {
	type name string
	require.Equal(t,
		Pack("a", []byte("b"), int64(-7), int64(200), int64(5)),
		Pack(name("a"), json.RawMessage("b"), int8(-7), uint8(200), time.Duration(5)))

	for _, other := range []any{nil, true, 1.5, []string{"a"}, new(int)} {
		require.Panics(t, func() { Pack(other) }, "%T", other)
	}
}

func TestBoundsHaveOnlyLongerTuples(t *testing.T) {
	from, to := Bounds("a")
	inside := func(elements ...any) bool {
		key := Pack(elements...)
		return bytes.Compare(from, key) <= 0 && bytes.Compare(key, to) < 0
	}

	require.True(t, inside("a", []byte{}))
	require.True(t, inside("a", uint64(1<<64-1), "z"))
	require.False(t, inside("a"))
	require.False(t, inside("a\x00b"))
	require.False(t, inside("ab", 1))
}

// Each tuple has one key, so whatever Unpack accepts must come out of Pack again.
func FuzzUnpack(f *testing.F) {
	for _, valid := range readVectors(f).Valid {
		f.Add(fromHex(f, valid.Key))
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		if elements, err := Unpack(key); err == nil {
			require.Equal(t, hex.EncodeToString(key), hex.EncodeToString(Pack(elements...)))
		}
	})
}
