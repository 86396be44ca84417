package watches

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/rig"
)

// clientStory is a cluster that is watched through kv/client.
type clientStory struct {
	*testcluster.Cluster
	t      *testing.T
	ctx    context.Context
	kv     *client.Client
	api    *admin.Client
	router *rig.Router

	written []string // by commit, in the form of clientWatch.changes
}

func startClientStory(t *testing.T, stores int) *clientStory {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(stores))
	user := rig.Plaintext(t, c.Endpoint())
	return &clientStory{Cluster: c, t: t, ctx: rig.Context(t), kv: c.Client(), api: user.Admin(), router: user.Router()}
}

// commit sets keys to a value in one transaction, or deletes them if it is empty.
func (s *clientStory) commit(value string, keys ...string) {
	s.t.Helper()
	require.NoError(s.t, s.kv.Update(s.ctx, func(tx *client.Tx) error {
		for _, key := range keys {
			if value == "" {
				require.NoError(s.t, tx.Delete([]byte(key)))
			} else {
				require.NoError(s.t, tx.Put([]byte(key), []byte(value)))
			}
		}
		return nil
	}))
	for _, key := range keys {
		s.written = append(s.written, key+"="+value)
	}
}

func (s *clientStory) now() client.Timestamp {
	now, err := s.kv.Now(s.ctx)
	require.NoError(s.t, err)
	return now
}

func (s *clientStory) region(key string) *admin.Region {
	r, _, err := s.api.RegionByKey(s.ctx, mvcc.EncodeKey([]byte(key)))
	require.NoError(s.t, err)
	return r
}

// operate repeats an operator until it has had its effect on the region of a key.
func (s *clientStory) operate(op admin.OperatorRequest, key string, done func(*admin.Region) bool) {
	wait.Until(s.t, op.Name, func() bool {
		if r, _, err := s.api.RegionByKey(s.ctx, mvcc.EncodeKey([]byte(key))); err == nil && done(r) {
			return true
		}
		if _, _, err := s.api.AddOperator(s.ctx, op); err != nil {
			s.t.Log(err)
		}
		return false
	})
}

func (s *clientStory) destroy(from, to string) {
	leader := s.router.Stores[s.region(from).Leader.StoreID]
	response, err := leader.UnsafeDestroyRange(s.ctx, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte(from), EndKey: []byte(to)})
	require.NoError(s.t, err)
	require.Empty(s.t, response.Error)
}

// refusal returns the first error of a watch, or nil if an event comes first.
func (s *clientStory) refusal(w client.Watch) error {
	_, err, _ := s.watch(w).next()
	return err
}

// clientWatch keeps a copy of the watched keys. It takes events only when a test asks it to.
type clientWatch struct {
	story *clientStory
	next  func() (client.Event, error, bool)

	position client.Position
	copied   map[string]string
	changes  []string
	byKind   map[client.EventKind][]client.Event
}

func (s *clientStory) watch(w client.Watch) *clientWatch {
	next, stop := iter.Pull2(s.kv.Watch(s.ctx, w))
	s.t.Cleanup(stop)
	return &clientWatch{story: s, next: next, copied: map[string]string{}, byKind: map[client.EventKind][]client.Event{}}
}

func (w *clientWatch) begin() *clientWatch   { return w.reach(1) }
func (w *clientWatch) catchUp() *clientWatch { return w.reach(w.story.now()) }

func (w *clientWatch) reach(at client.Timestamp) *clientWatch {
	for w.position.Time < at {
		e, err, ok := w.next()
		require.NoError(w.story.t, err)
		require.True(w.story.t, ok, "the watch has ended")
		switch w.byKind[e.Kind] = append(w.byKind[e.Kind], e); e.Kind {
		case client.EventPut:
			w.copied[string(e.Key)] = string(e.Value)
		case client.EventDelete:
			delete(w.copied, string(e.Key))
		case client.EventReset:
			maps.DeleteFunc(w.copied, func(key, _ string) bool { return key >= string(e.From) && (len(e.To) == 0 || key < string(e.To)) })
		case client.EventResolved:
			w.position = e.Position
		case client.EventCommit:
		}
		if len(e.Key) > 0 && !e.Contents {
			w.changes = append(w.changes, fmt.Sprintf("%s=%s", e.Key, e.Value))
		}
	}
	return w
}
