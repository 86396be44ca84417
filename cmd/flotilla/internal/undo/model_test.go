package undo

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

var (
	seed   = flag.Uint64("seed", 1, "of the model test")
	rounds = flag.Int("rounds", 6, "of the model test")
)

const modelKeys = 48

// model has few values, so that many writes leave a key as one of the snapshots has it.
type model struct {
	*rig
	*rand.Rand
	backups string
}

func keyOf(i int) string { return fmt.Sprintf("k%02d", i) }

func (m *model) value() string { return []string{absent, absent, "", "a", "b"}[m.IntN(5)] }

func (m *model) scramble() map[string]string {
	for range modelKeys {
		m.set(m.value(), keyOf(m.IntN(modelKeys)))
	}
	return must(m.read())
}

func TestModel(t *testing.T) {
	testlength.SkipIfShort(t)
	for name, etcd := range map[string]bool{"keys": false, "etcd": true} {
		t.Run(name, func(t *testing.T) {
			t.Logf("-seed %d", *seed)
			m := &model{rig: start(t, etcd), Rand: rand.New(rand.NewPCG(*seed, 0)), backups: t.TempDir()}
			m.servers.SplitTxn(append(must(m.KV.Keyspace(m.ctx)).TxnPrefix, keyOf(modelKeys/2)...))
			m.scramble()
			m.backUp(m.backups)

			for i := range *rounds {
				m.o.URL = []string{"", m.backups}[i%2]
				m.o.Missing = !etcd && i%3 == 2
				m.round()
			}
		})
	}
}

// round checks that each key ends with a client's last write after the preview, if there is one.
func (m *model) round() {
	earlier := m.scramble()
	m.mark()
	previewed := m.scramble()
	if m.o.URL != "" {
		m.backUp(m.backups)
	}

	late := make(map[string]string)
	var writes []func()
	for _, i := range m.Perm(modelKeys)[:modelKeys/2] {
		key, value := keyOf(i), m.value()
		late[key] = value
		writes = append(writes, func() {
			for _, v := range []string{"passing", value} {
				wait.NoError(m.t, "a client's write", func() error { return m.write(key, v) })
			}
		})
	}

	var clients sync.WaitGroup
	reading, stopReading := context.WithCancel(m.ctx)
	if m.store != nil {
		clients.Go(func() { m.checkWhole(reading, late, earlier, previewed) })
	}
	kept, err := m.undoBeside(&clients, writes)
	stopReading()
	clients.Wait()
	require.NoError(m.t, err)

	if m.o.Missing {
		maps.Copy(earlier, previewed)
	}
	maps.Copy(earlier, late)
	maps.DeleteFunc(earlier, func(_, value string) bool { return value == absent })
	require.Equal(m.t, earlier, must(m.read()))
	for _, key := range kept {
		require.Contains(m.t, late, key)
	}
	if m.store != nil {
		m.requireIntact()
	}
}

// undoBeside interrupts an undo up to three times. Some writes precede its first batch, and the others
// race with its runs.
func (m *model) undoBeside(clients *sync.WaitGroup, writes []func()) (kept []string, err error) {
	launch := func(n int, run func(func())) {
		for ; n > 0 && len(writes) > 0; n, writes = n-1, writes[1:] {
			run(writes[0])
		}
	}
	defer launch(len(writes), clients.Go)

	for i, stopAt := range []int{1 + m.IntN(modelKeys/2), 1 + m.IntN(modelKeys), 1 + m.IntN(2*modelKeys), 0} {
		kept, err = m.undo(attempt{stopAt: stopAt, afterPreview: func() {
			if i == 0 {
				launch(8, func(write func()) { write() })
			}
			launch(6, clients.Go)
		}})
		if err == nil {
			break
		}
		assert.ErrorIs(m.t, err, context.Canceled)
	}
	return kept, err
}

// checkWhole requires that every read shows one of two states, apart from the keys that clients write.
func (m *model) checkWhole(ctx context.Context, late, earlier, previewed map[string]string) {
	others := func(state map[string]string) map[string]string {
		state = maps.Clone(state)
		maps.DeleteFunc(state, func(key, _ string) bool {
			_, written := late[key]
			return written
		})
		return state
	}

	for revision := int64(0); ctx.Err() == nil; {
		if seen, err := m.read(); err == nil {
			assert.Contains(m.t, []map[string]string{others(earlier), others(previewed)}, others(seen))
		}
		last := revision
		revision = m.store.Head().Revision
		assert.GreaterOrEqual(m.t, revision, last)
	}
}

func (r *rig) requireIntact() {
	repairs := must(etcdstore.Repair(r.ctx, r.KV, etcdstore.RebuildOptions{DryRun: true}))
	require.False(r.t, repairs.Damaged, repairs.Summary())
}
