package peer_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// rafts are the implementations that a story can choose (testdata/plain_raft*.txt).
// Each hides all methods of raft.Node but those of the embedded interfaces.
var rafts = map[string]peer.NewRaft{
	"plain": func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		n, err := raft.New(c, s)
		return struct{ peer.Raft }{n}, err
	},
	"reading": func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		n, err := raft.New(c, s)
		return struct {
			peer.Raft
			peer.Campaigner
			peer.IndexReader
			peer.Leaser
		}{n, n, n, n}, err
	},
}

func TestARaftNeedsAtMostTenMethods(t *testing.T) {
	require.LessOrEqual(t, reflect.TypeFor[peer.Raft]().NumMethod(), 10)
}
