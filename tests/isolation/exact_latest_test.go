package isolation

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReadsWithoutATimestamp(t *testing.T) {
	txn := func(kind Kind, value Bytes, began, ended time.Duration, start, commit uint64) Txn {
		return Txn{
			Client: int(began), Outcome: Committed, Began: began, Ended: ended, Start: start, Commit: commit,
			Latest: start == 0, Ops: []Op{{Kind: kind, Key: "k", Value: value}},
		}
	}
	latest := func(value Bytes, at time.Duration) Txn { return txn(Get, value, at, at+1, 0, 0) }
	writes := History{txn(Put, "a", 10, 20, 10, 15), txn(Put, "b", 30, 50, 30, 40), txn(Delete, "", 60, 70, 60, 65)}

	for name, c := range map[string]struct {
		reads History
		want  Anomaly
	}{
		"in order":               {History{latest("", 11), latest("a", 45), latest("b", 47), latest("", 61)}, ""},
		"misses a put":           {History{latest("a", 51)}, NotLinearizable},
		"misses the first put":   {History{latest("", 21)}, NotLinearizable},
		"misses a deletion":      {History{latest("b", 71)}, NotLinearizable},
		"precedes its write":     {History{latest("b", 21)}, NotLinearizable},
		"goes back":              {History{latest("b", 41), latest("a", 43)}, NotLinearizable},
		"is behind a snapshot":   {History{txn(Get, "b", 41, 42, 41, 0), latest("a", 43)}, NotLinearizable},
		"is ahead of a snapshot": {History{latest("b", 31), txn(Get, "a", 35, 36, 35, 0)}, NotLinearizable},
		"invents a value":        {History{latest("c", 51)}, Garbage},
	} {
		var got Anomaly
		for _, f := range Exact(append(c.reads, writes...)) {
			got = f.Anomaly
		}
		require.Equal(t, c.want, got, name)
	}
}
