package cluster

import (
	"cmp"
	"slices"
)

// storeList holds stores in the order of their ids. A change returns a new list, so views can
// share the old one.
type storeList []*Store

func (l storeList) find(id uint64) (at int, found bool) {
	return slices.BinarySearchFunc(l, id, func(s *Store, id uint64) int { return cmp.Compare(s.Meta.Id, id) })
}

// get returns a store, nil if it is unknown.
func (l storeList) get(id uint64) *Store {
	if at, found := l.find(id); found {
		return l[at]
	}
	return nil
}

// with returns the list with s added, or in the place of the store with its id.
func (l storeList) with(s *Store) storeList {
	at, found := l.find(s.Meta.Id)
	after := at
	if found {
		after++
	}
	return slices.Concat(l[:at], storeList{s}, l[after:])
}

func (l storeList) without(id uint64) storeList {
	return slices.DeleteFunc(slices.Clone(l), func(s *Store) bool { return s.Meta.Id == id })
}
