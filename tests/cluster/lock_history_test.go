//go:build unix

package cluster

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// guardedWrite identifies a write under a lock. Its text is the value written.
type guardedWrite struct {
	lock, holder string
	number       int
}

func (w guardedWrite) String() string { return fmt.Sprint(w.holder, " ", w.number) }

// checkHistory replays the versions of a lock and its guarded key in the order of their commits. So
// it also covers the writes whose outcome no client has learned.
func (l *lockLoad) checkHistory(name string, began client.Timestamp) {
	t, ctx := l.t, within(l.t, wait.Deadline)
	now, err := l.kv.Now(ctx)
	check(t, err)
	past := client.Watch{After: client.Position{Time: began}, Until: now, Transactions: true}
	past.From, past.To = client.PrefixRange([]byte(name))

	var holder string
	var token client.Timestamp
	seen := map[string]bool{} // values of both keys
	for e, err := range l.kv.Watch(ctx, past) {
		check(t, err)
		value := string(e.Value)
		switch {
		case e.Kind == client.EventDelete:
			holder = ""
		case e.Kind != client.EventPut:
		case string(e.Key) != name:
			writer, _, _ := strings.Cut(value, " ")
			require.Equal(t, holder, writer, "a former holder of %s has written at %d", name, e.Commit)
		case value != holder:
			require.Empty(t, holder, "%s has taken %s from its holder at %d", value, name, e.Commit)
			require.False(t, seen[value], "%s has renewed %s after its end", value, name)
			require.Greater(t, e.Commit, token)
			holder, token = value, e.Commit
			if reported, ok := l.tokens.Load(value); ok {
				require.EqualValues(t, token, reported, "the token of %s", value)
			}
		}
		seen[value] = true
	}

	for key, committed := range l.writes.Range {
		if w := key.(guardedWrite); w.lock == name {
			require.Equal(t, committed, seen[w.String()], "whether %v has committed", w)
		}
	}
}
