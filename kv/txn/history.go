package txn

import (
	"context"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// History holds all records of a key, for debugging.
type History = mvcc.History

// History returns all records of a key.
func (kv *KV) History(ctx context.Context, ref region.Ref, user []byte) (h History, err error) {
	return kv.HistoryUpTo(ctx, ref, user, 0)
}

// HistoryUpTo is like History, but omits the oldest records after about so many bytes, unless that
// is 0.
func (kv *KV) HistoryUpTo(ctx context.Context, ref region.Ref, user []byte, bytes int) (h History, err error) {
	if bytes <= 0 || bytes > kv.limits.AnswerBytes {
		bytes = kv.limits.AnswerBytes
	}
	if err := kv.limits.CheckKey(user); err != nil {
		return h, err
	}
	v, err := kv.view(ctx, ref)
	if err != nil {
		return h, err
	}
	defer v.Close()
	k := percolator.KeyOf(user)
	if err := inRegion(v.view, k); err != nil {
		return h, err
	}
	return mvcc.HistoryOf(v.view, k.Stored, bytes)
}

// FindStart returns a key that the transaction has locked or written in the region; found
// is false when there is none. It reads the whole region.
func (kv *KV) FindStart(ctx context.Context, ref region.Ref, start uint64) (user []byte, h History, found bool, err error) {
	if err := checkStart(start); err != nil {
		return nil, h, false, err
	}
	v, err := kv.view(ctx, ref)
	if err != nil {
		return nil, h, false, err
	}
	defer v.Close()
	from, to, _ := request.Clip(v.view.Region(), nil, nil)
	var stored []byte
	err = v.eachLock(ctx, start, from, to, func(key []byte, _ mvcc.Lock) (more bool) {
		stored = key
		return false
	})
	if err == nil && stored == nil {
		stored, err = mvcc.FindStart(v.view, from, to, start)
	}
	if err != nil || stored == nil {
		return nil, h, false, err
	}
	if h, err = mvcc.HistoryOf(v.view, stored, kv.limits.AnswerBytes); err != nil {
		return nil, h, false, err
	}
	user, found = mvcc.DecodeKey(stored)
	return user, h, found, nil
}
