package raftstore_test

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// givenAnswer takes the one answer of a write.
type givenAnswer struct{ err error }

func (a *givenAnswer) Answer(err error) { a.err = err }

// Entries of the round in which the store fails are not applied, and their proposals are answered.
func TestAskersOfAFailedRoundAreAnswered(t *testing.T) {
	m := newManual(t, 1).boot()
	n := m.nodes[0]
	asker := &givenAnswer{}
	n.store.FailRound(errors.New("the log cannot be read"), &apply.Entries{
		Region: 1, Entries: []*eraftpb.Entry{{Index: 7}}, Waiters: []apply.Waiter{{Index: 7, Replies: []apply.Reply{asker}}},
	})
	require.Error(t, n.failed)
	require.ErrorAs(t, asker.err, new(*region.Undetermined))
}
