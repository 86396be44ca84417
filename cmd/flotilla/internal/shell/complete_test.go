package shell

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/kv/client"
)

func holding(keys ...string) scanKeys {
	return func(s client.Scan) (found [][]byte, _ error) {
		for _, key := range slices.Compact(slices.Sorted(slices.Values(keys))) {
			if key >= string(s.From) && (len(s.To) == 0 || key < string(s.To)) {
				found = append(found, []byte(key))
			}
		}
		if s.Reverse {
			slices.Reverse(found)
		}
		return found[:min(len(found), s.Limit)], nil
	}
}

func TestCompletion(t *testing.T) {
	keys := holding("a b1", "a b2", "hex:00", "k日", "k旦", "#1", "z\x1b", "--all", "t\tb")
	for typed, want := range map[string]string{
		" RO":                 " rollback ",
		"get a":               `get "a b`,
		"get 'a b1":           `get "a b1" `,
		"get h":               "get text:hex:00 ",
		"rm hex:23":           `rm "#1" `,
		"scan '' z":           "scan '' hex:7a1b ",
		"scan -":              `scan "--all" `,
		"ls --ttl --prefix t": `ls --ttl --prefix "t\tb" `,
		"get k":               "",
		"put a z":             "",
		"get #":               "",
		"commit z":            "",
		"get hex:zz":          "",
	} {
		require.Equal(t, want, completeLine(typed, keys).Line, typed)
	}
	require.Equal(t, []string{`"a b1"`, `"a b2"`}, completeLine(`get "a b`, keys).Choices)
	require.Equal(t, []string{"exit", "expect", "export"}, completeLine("ex", keys).Choices)
}

func TestCompletionAllowsForKeysBeyondItsLimit(t *testing.T) {
	keys := []string{"user/z"}
	for i := range 2 * maxChoices {
		keys = append(keys, fmt.Sprint("user/a", i))
	}
	require.Equal(t, "get user/", completeLine("get ", holding(keys...)).Line)
	c := completeLine("get user/", holding(keys...))
	require.Len(t, c.Choices, maxChoices)
	require.Contains(t, c.Remark, "more keys")
}

// A completion is safe for a terminal, and still leads to each of its keys.
func FuzzCompletion(f *testing.F) {
	for _, seed := range []string{"a b", `"\`, "'", "#", "hex:", "“", "\x1b\xff", "\u202e", "\xe6\x97"} {
		f.Add("get "+seed, seed, "\xa5", "2")
	}
	f.Fuzz(func(t *testing.T, line, common, a, b string) {
		keys := holding(common+a, common+b)
		require.True(t, command.PlainText(strings.Join(completeLine(line, keys).Choices, "")))
		if line = completeLine("get ", keys).Line; line == "" || a == b {
			return
		}
		require.True(t, command.PlainText(line))
		for _, key := range []string{common + a, common + b} {
			split, err := script.Split(completeLine(line, holding(key)).Line)
			require.NoError(t, err)
			parsed, err := command.ParseAll(split.Words)
			require.NoError(t, err)
			require.Equal(t, [][]byte{[]byte("get"), []byte(key)}, parsed)
		}
	})
}
