package logwriter_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/pkg/errors"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/logwriter"
)

func TestRoundsShareASyncAndCompleteAfterIt(t *testing.T) {
	var events []string
	var diskErr error
	w := logwriter.New(logwriter.Options[string]{
		Write: func(groups ...*logstore.Group) error {
			events = append(events, fmt.Sprint("sync ", len(groups)))
			return diskErr
		},
		Now:     func() time.Duration { return time.Second },
		Synced:  func(time.Duration) {},
		Durable: func(round *string) { events = append(events, *round) },
		Fail:    func(err error) { events = append(events, err.Error()) },
	})
	submit := func(round string) {
		g := w.Group()
		g.Destroy(1)
		w.Submit(g, round)
	}
	submit("first")
	w.Submit(w.Group(), "empty")
	submit("third")
	require.Positive(t, w.Waiting())
	require.True(t, w.Step())
	require.Equal(t, []string{"sync 2", "first", "empty", "third"}, events)
	require.Zero(t, w.Waiting())
	require.False(t, w.Step())

	events, diskErr = nil, errors.New("disk full")
	submit("lost")
	w.Step()
	require.Equal(t, []string{"sync 1", "write raft log: disk full"}, events)
}
