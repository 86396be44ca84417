package host

import (
	"encoding/binary"
	"errors"
	"reflect"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// diskLogs implements machine.Logs.
type diskLogs struct {
	disk disk
	logs map[uint64]machine.Log // by peer
}

func openLogs(d disk) (*diskLogs, error) {
	logs, peerOf := map[uint64]machine.Log{}, binary.BigEndian.Uint64
	return &diskLogs{d, logs}, errors.Join(
		load(d, logBucket, func(key []byte, log machine.Log) { logs[peerOf(key)] = log }),
		load(d, snapshotBucket, func(key []byte, s *eraftpb.Snapshot) {
			log := logs[peerOf(key)]
			log.Snapshot = s
			logs[peerOf(key)] = log
		}),
		load(d, entryBucket, func(key []byte, e *eraftpb.Entry) {
			log := logs[peerOf(key)]
			log.Entries = append(log.Entries, e)
			logs[peerOf(key)] = log
		}),
	)
}

func (l *diskLogs) Read(peer uint64) machine.Log          { return l.logs[peer] }
func (l *diskLogs) Write(peer uint64, w machine.LogWrite) { l.replace(peer, l.logs[peer].With(w)) }
func (l *diskLogs) Compact(peer, index uint64)            { l.replace(peer, l.logs[peer].Compacted(index)) }
func (l *diskLogs) Delete(peer uint64)                    { l.replace(peer, machine.Log{}) }

// replace writes the difference between a peer's log and next.
func (l *diskLogs) replace(peer uint64, next machine.Log) {
	old := l.logs[peer]
	var changes []change
	for _, e := range old.Entries {
		if next.Entry(e.Index) == nil {
			changes = append(changes, change{entryBucket, keyOf(peer, e.Index), nil})
		}
	}
	for _, e := range next.Entries {
		if old.Entry(e.Index) != e {
			changes = append(changes, change{entryBucket, keyOf(peer, e.Index), e})
		}
	}
	if old.Snapshot != next.Snapshot {
		changes = append(changes, change{snapshotBucket, keyOf(peer), next.Snapshot})
	}
	if old.Base != next.Base || !reflect.DeepEqual(old.HardState, next.HardState) {
		changes = append(changes, change{logBucket, keyOf(peer), machine.Log{HardState: next.HardState, Base: next.Base}})
	}
	if len(changes) > 0 {
		l.disk.commit(changes...)
	}
	l.logs[peer] = next
}
