//go:build keyspaces

package txnsuite

import (
	"testing"
	"time"

	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
)

// readerAndDeadClients leaves the locks of dead clients in a keyspace, and reads their keys with the
// right to read only. The store must then find out the outcomes.
func (s *sharing) readerAndDeadClients(t *testing.T) {
	const name = "abandoned"
	s.order(t, "create", name)
	s.order(t, "grant", name, "right", "write")
	settings := s.in(name)
	settings.oneRound = true
	writer := open(t, settings)
	writer.split(t, "b")
	writer.awaitOnePhase(t, "a")
	writer.awaitOnePhase(t, "b")

	writer.abandon(t, 0, "a/undecided", "new", "b/undecided", "new")
	committed := writer.abandon(t, 1, "a/committed", "new", "b/committed", "new")
	values := map[string]string{"undecided": "", "committed": "new"}

	for story, c := range map[string]struct{ missing, fallsBack string }{
		"all locked":          {},
		"primary missing":     {missing: "a"},
		"secondary missing":   {missing: "b"},
		"primary fell back":   {fallsBack: "a"},
		"secondary fell back": {fallsBack: "b"},
	} {
		start, keys := writer.now(t), []string{"a/" + story, "b/" + story}
		values[story] = "new"
		for _, key := range keys {
			if key[:1] == c.missing || writer.lockAsync(t, start, key, keys, key[:1] == c.fallsBack) == 0 {
				values[story] = ""
			}
		}
	}

	s.order(t, "revoke", name)
	s.order(t, "grant", name, "right", "read")

	// A faulty reader takes a secondary lock for an expired primary lock.
	mistaken := []*txnkv.Lock{{Key: []byte("b/committed"), Primary: []byte("b/committed"), TxnID: committed}}
	_, err := open(t, settings).GetLockResolver().ResolveLocks(tikv.NewBackoffer(within(t, time.Minute), 20_000), 0, mistaken)
	check(t, err)

	reader := open(t, settings)
	for story, value := range values {
		want(t, reader.begin(t), "b/"+story, value, "a/"+story, value)
	}
}
