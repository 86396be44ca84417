package juicefs

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	tikverr "github.com/tikv/client-go/v2/error"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/txnkv"
)

const maxTries = 50

// mount is one client of the cluster, shared by several writers.
type mount struct {
	*txnkv.Client
	turns [directories + 1]sync.Mutex // by inode; 0 is for the counters
	tries *[maxTries + 1]atomic.Int64 // transactions, by the tries that they needed
	modes modes
}

// modes counts commits by the protocol that the client reports.
type modes struct{ onePhase, async, twoPhases atomic.Int64 }

func (m *modes) count(report string, err error) {
	switch {
	case err != nil:
	case strings.Contains(report, `"1pc"`):
		m.onePhase.Add(1)
	case strings.Contains(report, `"async_commit"`):
		m.async.Add(1)
	default:
		m.twoPhases.Add(1)
	}
}

// tx is a transaction whose values are numbers. It keeps its first error; later calls do nothing.
type tx struct {
	ctx context.Context
	txn *txnkv.KVTxn
	err error
}

// update runs and commits a transaction, with JuiceFS's retries.
func (m *mount) update(ctx context.Context, inode uint64, body func(*tx)) (err error) {
	m.turns[inode].Lock()
	defer m.turns[inode].Unlock()
	for try := 1; try <= maxTries; try++ {
		err = m.once(ctx, body)
		if err == nil || !strings.Contains(err.Error(), "write conflict") && !strings.Contains(err.Error(), "TxnLockNotFound") {
			m.tries[try].Add(1)
			return err
		}
		time.Sleep(time.Duration(rand.IntN(try*try)) * time.Millisecond) //sleep: JuiceFS's backoff
	}
	return fmt.Errorf("after %d tries: %w", maxTries, err)
}

func (m *mount) once(ctx context.Context, body func(*tx), options ...tikv.TxnOption) error {
	txn, err := m.Begin(options...)
	if err != nil {
		return err
	}
	t := &tx{ctx: ctx, txn: txn}
	if body(t); t.err != nil || txn.IsReadOnly() {
		return t.err
	}
	txn.SetEnable1PC(true)
	txn.SetEnableAsyncCommit(true)
	txn.SetCommitCallback(m.modes.count)
	return txn.Commit(ctx)
}

// newest reads the newest committed value of a key.
func (m *mount) newest(ctx context.Context, key string) (value uint64, err error) {
	err = m.once(ctx, func(t *tx) { value = t.get(key) }, tikv.WithStartTS(math.MaxUint64))
	return value, err
}

// add changes a counter in a transaction of its own, and returns the new value.
func (m *mount) add(ctx context.Context, counter string, delta int) (value uint64, err error) {
	err = m.update(ctx, 0, func(t *tx) { value = t.add(counter, delta) })
	return value, err
}

// number decodes a value. An absent key is 0.
func number(value []byte) uint64 {
	n, _ := binary.Uvarint(value)
	return n
}

func (t *tx) get(key string) uint64 {
	if t.err != nil {
		return 0
	}
	entry, err := t.txn.Get(t.ctx, []byte(key))
	if !tikverr.IsErrNotFound(err) {
		t.err = err
	}
	return number(entry.Value)
}

func (t *tx) getBoth(a, b string) (uint64, uint64) {
	if t.err != nil {
		return 0, 0
	}
	entries, err := t.txn.BatchGet(t.ctx, [][]byte{[]byte(a), []byte(b)})
	t.err = err
	return number(entries[a].Value), number(entries[b].Value)
}

// scan returns the keys with a prefix, without the prefix, and their values.
func (t *tx) scan(prefix string) map[string]uint64 {
	if t.err != nil {
		return nil
	}
	t.txn.GetSnapshot().SetScanBatchSize(10240)
	t.txn.GetSnapshot().SetNotFillCache(true)
	end := []byte(prefix)
	end[len(end)-1]++
	rows := map[string]uint64{}
	it, err := t.txn.Iter([]byte(prefix), end)
	for ; err == nil && it.Valid(); err = it.Next() {
		rows[string(it.Key()[len(prefix):])] = number(it.Value())
	}
	t.err = err
	return rows
}

func (t *tx) set(key string, value uint64) {
	if t.err == nil {
		t.err = t.txn.Set([]byte(key), binary.AppendUvarint(nil, value))
	}
}

func (t *tx) delete(key string) {
	if t.err == nil {
		t.err = t.txn.Delete([]byte(key))
	}
}

func (t *tx) add(key string, delta int) uint64 {
	value := t.get(key) + uint64(delta)
	t.set(key, value)
	return value
}
