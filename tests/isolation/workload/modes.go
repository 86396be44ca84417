package workload

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/client"
)

// A Mode is a way to run a transaction. The last two are for those that only read.
type Mode int

// The modes.
const (
	Optimistic              Mode = iota // with plain reads, so write skew appears
	OptimisticForUpdate                 // every get is a GetForUpdate
	Serializable                        // optimistic
	Pessimistic                         // with plain reads, so write skew appears
	PessimisticForUpdate                // every get is a GetForUpdate
	PessimisticSerializable             // with plain reads
	FollowerRead                        // at the present or at an earlier time
	StaleRead                           // with a bounded staleness
)

// AllModes returns every mode once.
func AllModes() []Mode {
	return []Mode{Optimistic, OptimisticForUpdate, Serializable, Pessimistic, PessimisticForUpdate, PessimisticSerializable, FollowerRead, StaleRead}
}

// AllowsSkew reports whether the mode writes without protecting what it has read.
func (m Mode) AllowsSkew() bool { return m == Optimistic || m == Pessimistic }

// OnReplicas reports whether the mode is for transactions that only read.
func (m Mode) OnReplicas() bool { return m >= FollowerRead }

func (m Mode) forUpdate() bool { return m == OptimisticForUpdate || m == PessimisticForUpdate }

// A manner holds the options of one transaction. It is a view unless view is zero.
type manner struct {
	options   client.TxOptions
	view      client.ViewOptions
	forUpdate bool
	together  bool // it locks the keys of a batch in one call
	givesUp   bool // it rolls back in place of its commit
}

// past reports whether the transaction reads at an earlier time.
func (m *manner) past() bool { return m.view.At != 0 || m.view.MaxStaleness > 0 }

// drawUpdate draws the manner of a transaction that may write.
func (w *Workload) drawUpdate(r *rand.Rand) manner {
	modes := slices.DeleteFunc(slices.Clone(w.modes), Mode.OnReplicas)
	if len(modes) == 0 {
		return manner{options: client.TxOptions{SnapshotIsolation: true}}
	}
	mode := modes[r.IntN(len(modes))]
	serializable := mode == Serializable || mode == PessimisticSerializable
	return manner{
		options: client.TxOptions{
			Pessimistic: mode >= Pessimistic, Serializable: serializable, SnapshotIsolation: !serializable, LockWait: w.lockWait,
		},
		forUpdate: mode.forUpdate(), givesUp: mode >= Pessimistic && r.IntN(20) == 0,
		together: w.shortcuts && r.IntN(2) == 0,
	}
}

// drawView draws the manner of a transaction that only reads. The leader keeps a share of them.
func (w *Workload) drawView(r *rand.Rand) (m manner) {
	if r.IntN(5) == 0 {
		m.view.At = client.Timestamp(w.earlier(r))
	}
	modes := slices.DeleteFunc(slices.Clone(w.modes), func(m Mode) bool { return !m.OnReplicas() })
	if len(modes) == 0 || r.IntN(4) == 0 {
		return m
	}
	if m.view.Replica = client.Follower; r.IntN(4) == 0 {
		m.view.Replica = client.Nearest
	}
	if modes[r.IntN(len(modes))] == StaleRead && m.view.At == 0 {
		m.view.MaxStaleness = time.Duration(1+r.IntN(5000)) * time.Millisecond
	}
	return m
}
