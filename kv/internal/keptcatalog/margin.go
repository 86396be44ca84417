package keptcatalog

import (
	"maps"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// UseMargin counts bytes that are put into a full keyspace. It counts nothing and returns false if
// their sum would exceed limit.
func (k *Keeper) UseMargin(id uint32, bytes, limit uint64) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.marginUsed[id]+bytes > limit {
		return false
	}

	if k.marginUsed == nil {
		k.marginUsed = make(map[uint32]uint64)
	}
	k.marginUsed[id] += bytes
	return true
}

// renewMargins resets the sum of each keyspace, unless it stays full with the same quota.
// REQUIRES: k.mu.
func (k *Keeper) renewMargins(old, next *keyspace.Index) {
	if old == nil || next == nil {
		return
	}
	maps.DeleteFunc(k.marginUsed, func(id uint32, _ uint64) bool {
		was, is := old.WithID(id), next.WithID(id)
		return was == nil || is == nil || !was.Full || !is.Full || was.Quota.Bytes != is.Quota.Bytes
	})
}
