package roundtrips

import _ "unsafe" // for linkname

// The watches of etcd's client wait for a global channel that is never closed. Virtual time stands
// still while a goroutine waits for a channel from outside the test, but not for a nil channel,
// which has the same effect otherwise.
//
//go:linkname etcdNeverDone go.etcd.io/etcd/client/v3.valCtxCh
var etcdNeverDone chan struct{}

func init() {
	if etcdNeverDone == nil {
		panic("etcd's client no longer has valCtxCh: link to its replacement, or delete this file")
	}
	etcdNeverDone = nil
}
