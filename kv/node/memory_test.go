package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/machine"
	"github.com/flotillakv/flotilla/quantity"
)

func TestMemoryIsDivided(t *testing.T) {
	for _, c := range []struct {
		name   string
		limit  int64 // MiB
		engine string
		set    func(*Config)
		want   shares // MiB
		least  int64
	}{
		{"as little as pebble works with", 280, Pebble, nil,
			shares{memtable: 16, cache: 8, logCache: 8, peer: 16, writes: 16, messages: 16, requests: 16, answers: 64, locks: 8}, 280},
		{"as little as Badger works with", 480, Badger, nil,
			shares{memtable: 64, logCache: 8, peer: 16, writes: 16, messages: 16, requests: 16, answers: 64, locks: 8}, 480},
		{"a small machine", 1024, Pebble, nil,
			shares{memtable: 64, cache: 30, logCache: 30, peer: 60, writes: 60, messages: 60, requests: 60, answers: 138, locks: 30}, 280},
		{"more than there is use for", 64 << 10, Pebble, nil,
			shares{memtable: 64, cache: 32, logCache: 32, peer: 64, writes: 256, messages: 256, requests: 256, answers: 256, locks: 200}, 280},
		{"what is set stays", 1024, Pebble, func(c *Config) { c.Storage.MemtableSize, c.RaftLog.CacheSize = 100*mib, 1*mib },
			shares{memtable: 100, cache: 22, logCache: 1, peer: 45, writes: 45, messages: 45, requests: 45, answers: 113, locks: 22}, 525},
		{"large entries", 1024, Pebble, func(c *Config) { c.RaftStore.EntryMaxBytes = 50 * mib },
			shares{memtable: 43, cache: 20, logCache: 20, peer: 100, writes: 124, messages: 124, requests: 40, answers: 104, locks: 20}, 616},
	} {
		t.Run(c.name, func(t *testing.T) {
			config := DefaultConfig()
			if c.set != nil {
				c.set(&config)
			}
			got, least := divide(c.limit*mib, c.engine, &config)
			for _, share := range []*int64{&got.memtable, &got.cache, &got.logCache, &got.peer, &got.writes, &got.messages, &got.requests, &got.answers, &got.locks} {
				require.Zero(t, *share%mib)
				*share /= mib
			}
			got.spare, got.loan = 0, 0
			require.Equal(t, c.want, got)
			require.Equal(t, c.least, least/mib)
		})
	}
}

// Whatever the limit is, all shares together are within it.
func TestSharesFitTheLimit(t *testing.T) {
	for _, engine := range []string{Badger, Pebble} {
		config := DefaultConfig()
		_, least := divide(0, engine, &config)
		for limit := least; limit < 10<<30; limit += 100 * mib {
			s, _ := divide(limit, engine, &config)
			memtables := 3 * s.memtable
			if engine == Badger {
				memtables = 4 * s.memtable
			}
			sum := processBytes + memtables + s.cache + s.logCache + 2*(s.writes+s.messages+s.requests) + s.answers + s.locks
			require.LessOrEqual(t, sum, limit)

			others, largest := sum-s.answers/4*3, int64(s.largestAnswer())
			require.LessOrEqual(t, others+largest, limit)
			if limit >= 1<<30 || largest > max(iteratorBytes, s.answers/4*3) {
				require.LessOrEqual(t, others+2*largest, limit, "while the largest answer is encoded")
			}
		}
	}
}

// client-go's iterator asks for 256 rows at once.
func TestLargestAnswerGrowsWithTheLimit(t *testing.T) {
	for limit, value := range map[quantity.Size]int{512 * mib: 256 << 10, 4 << 30: 3 * mib, 8 << 30: 6 * mib} {
		c := DefaultConfig()
		c.Storage.Engine, c.Storage.DataDir, c.Storage.MemoryLimit = Badger, t.TempDir(), limit
		s := c.settle()
		require.GreaterOrEqual(t, s.largestAnswer(), 256*(value+8<<10), limit)
		require.Equal(t, min(s.largestAnswer(), 192*mib), s.rawLimits().AnswerBytes, limit)
	}
}

func TestWindowGrowsWithTheLimit(t *testing.T) {
	for _, engine := range []string{Badger, Pebble} {
		for limit, want := range map[quantity.Size]int{512 * mib: 2, 1 << 30: 2, 5 << 30: 16, 64 << 30: 16} {
			config := DefaultConfig()
			s, _ := divide(int64(limit), engine, &config)
			require.Equal(t, want*mib, s.server(limit).WindowBytes, "%s with %v", engine, limit)
		}
	}
}

func TestTooSmallALimitNamesItsKeys(t *testing.T) {
	c := DefaultConfig()
	c.Storage.Engine, c.Storage.MemoryLimit = Pebble, 100*mib
	require.EqualError(t, c.Validate(), "store config: storage.memory-limit: 100MiB is too little: a store with pebble needs 280MiB")
	c.Storage.MemoryLimit, c.Storage.MemtableSize, c.RaftLog.CacheSize = 512*mib, 200*mib, 100*mib
	require.EqualError(t, c.Validate(), "store config: storage.memory-limit: 512MiB is too little: a store with pebble needs 924MiB "+
		"with storage.memtable-size = 200MiB, raft-engine.cache-size = 100MiB; raise the limit, or leave those out")

	c.Storage.MemoryLimit = 0 // the default does for what is set
	require.NoError(t, c.Validate())
	inForce := c.InForce()
	require.NoError(t, inForce.Validate())
	require.GreaterOrEqual(t, inForce.Storage.MemoryLimit, quantity.Size(924*mib))
	require.Zero(t, c.RaftStore.StorePendingBytes, "the configuration itself stays")
}

// Stores of one process share what one would get.
func TestDefaultMemoryLimit(t *testing.T) {
	c := DefaultConfig()
	c.Storage.Engine = Pebble
	all, each := DefaultMemoryLimit(&c, 1), DefaultMemoryLimit(&c, 3)
	require.EqualValues(t, max(machine.Memory()/4/mib*mib, 280*mib), all)
	require.EqualValues(t, max(machine.Memory()/12/mib*mib, 280*mib), each)
	require.EqualValues(t, 280*mib, DefaultMemoryLimit(&c, 1<<20))
}

// Sizes need not be whole MiB: neither the limit nor a share is rounded to less than is needed.
func TestAnySizesThatAreSetWork(t *testing.T) {
	c := DefaultConfig()
	c.Storage.Engine, c.RaftStore.EntryMaxBytes = Pebble, 9_000_001
	_, least := divide(0, Pebble, &c)
	for limit := least; limit < least+50*mib; limit += mib {
		c.Storage.MemoryLimit = quantity.Size(limit)
		require.NoError(t, c.Validate())
	}
	c.Storage.MemoryLimit, c.RaftStore.StorePendingBytes = 0, 1<<40+1 // more than a quarter of the machine
	inForce := c.InForce()
	require.NoError(t, inForce.Validate())
}
