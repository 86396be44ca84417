package gc

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// stored is a state with the revision of its points. Every write changes that revision.
type stored struct {
	safepoint.State
	revision int64
}

// load reads the state in one atomic read.
func load(ctx context.Context, kv storage.KV) (s stored, err error) {
	items, err := kv.Range(ctx, storage.GCHoldPrefix, storage.GCKeyspacesPath+"\x00", 0)
	if err != nil {
		return stored{}, err
	}
	for _, it := range items {
		switch it.Key {
		case storage.GCPointsPath:
			s.revision, err = it.Revision, json.Unmarshal(it.Value, &s.Points)
		case storage.GCKeyspacesPath:
			err = json.Unmarshal(it.Value, &s.Keyspaces)
		default:
			var h safepoint.Hold
			if err = json.Unmarshal(it.Value, &h); err == nil && holdPath(h) != it.Key {
				return stored{}, &storage.Corrupt{Key: it.Key, What: "holds " + h.String()}
			}
			s.Holds = append(s.Holds, h)
		}
		if err != nil {
			return stored{}, &storage.Corrupt{Key: it.Key, What: err.Error()}
		}
	}
	if err := s.Check(); err != nil {
		return stored{}, &storage.Corrupt{Key: storage.GCPointsPath, What: err.Error()}
	}
	return s, nil
}

func holdPath(h safepoint.Hold) string { return storage.GCHoldPrefix + h.Key() }

// replace returns the transaction that turns s into next. It is conditional on s, so an abandoned
// write that arrives late cannot undo a later one.
func (s *stored) replace(next *safepoint.State) storage.Txn {
	ops := []storage.Op{
		storage.Put(storage.GCPointsPath, encode(next.Points)),
		storage.Put(storage.SafePointPath, strconv.AppendUint(nil, next.Txn, 10)),
	}
	if !slices.Equal(s.Keyspaces, next.Keyspaces) {
		ops = append(ops, storage.Put(storage.GCKeyspacesPath, encode(next.Keyspaces)))
	}
	kept := make(map[string]bool)
	for _, h := range next.Holds {
		kept[h.Key()] = true
		if !slices.Contains(s.Holds, h) {
			ops = append(ops, storage.Put(holdPath(h), encode(h)))
		}
	}
	for _, h := range s.Holds {
		if !kept[h.Key()] {
			ops = append(ops, storage.Delete(holdPath(h)))
		}
	}
	return storage.Txn{If: []storage.Cond{{Key: storage.GCPointsPath, Revision: s.revision}}, Then: ops}
}

func encode(v any) []byte {
	text, _ := json.Marshal(v) // numbers and strings cannot fail
	return text
}
