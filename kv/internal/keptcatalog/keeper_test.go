package keptcatalog

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
)

// store is a Keeper with its data directory.
type store struct {
	*Keeper
	file   []byte
	broken error // of writes
	level  uint64
	kind   kind.Kind
}

func (s *store) start(t *testing.T) *store {
	s.Keeper = new(Keeper)
	require.NoError(t, s.Open(Options{
		Read: func() ([]byte, bool, error) { return s.file, s.file != nil, nil },
		Write: func(text []byte) error {
			if s.broken == nil {
				s.file = text
			}
			return s.broken
		},
		Mark:   func(level uint64, k kind.Kind) error { s.level, s.kind = level, k; return nil },
		Logger: slog.New(slog.DiscardHandler),
	}))
	return s
}

func bodyOf(revision uint64) []byte {
	return (&keyspace.Catalog{Revision: revision, Kind: kind.Transactional}).Encode()
}

// sync makes one request that gets body as its response, and returns what the store has reported.
func (s *store) sync(body []byte) (report keyspace.Report) {
	s.o.Sync = func(_ context.Context, r keyspace.Report) (keyspace.Update, error) {
		report = r
		return keyspace.Update{Catalog: body}, nil
	}
	_, _ = s.exchange(context.Background(), true) // the tests look at its effects
	return report
}

func TestAnEmptyCatalogIsSavedToo(t *testing.T) {
	s := new(store).start(t)
	s.sync(bodyOf(0))
	require.NotNil(t, s.start(t).Index())
	require.Equal(t, keyspace.StampOf(0, bodyOf(0)), s.sync(nil).Stamp)
}

func TestTheCatalogSurvivesARestartAndNeverGoesBack(t *testing.T) {
	s := new(store).start(t)
	s.sync(bodyOf(5))
	s.kind = "" // as after a crash between the two writes
	s.start(t)
	require.Equal(t, kind.Transactional, s.kind)
	require.Zero(t, s.level, "the catalog of an earlier release must not put the floor in force")
	s.sync(bodyOf(4))
	s.sync([]byte("{"))
	require.EqualValues(t, 5, s.Index().Revision)
	require.Equal(t, keyspace.Report{Stamp: keyspace.StampOf(5, bodyOf(5)), Offer: bodyOf(5)}, s.sync(nil))
}

func TestAStoreWithoutItsFileServesNobody(t *testing.T) {
	damaged := encodeFile(bodyOf(5))
	damaged[len(head)+len(`{"revision":`)]++
	for _, file := range [][]byte{nil, {}, damaged} {
		s := (&store{file: file}).start(t)
		require.Nil(t, s.Index())
		require.Zero(t, s.sync(bodyOf(5)).Stamp)
		require.EqualValues(t, 5, s.start(t).Index().Revision)
	}
}

func TestACatalogThatIsNotSavedIsEnforcedButNotConfirmed(t *testing.T) {
	s := new(store).start(t)
	s.sync(bodyOf(5))
	s.broken = errors.New("no space left on device")
	s.sync(bodyOf(6))
	require.EqualValues(t, 6, s.Index().Revision)
	s.broken = nil
	require.EqualValues(t, 5, s.sync(bodyOf(6)).Stamp.Revision)
	require.EqualValues(t, 6, s.sync(nil).Stamp.Revision)
}

func FuzzDecodeFile(f *testing.F) {
	f.Add(encodeFile(bodyOf(1)))
	f.Fuzz(func(t *testing.T, text []byte) {
		if body, err := decodeFile(text); err == nil {
			require.Equal(t, text, encodeFile(body))
		}
	})
}

func TestAMarginLastsWhileAKeyspaceIsFullWithOneQuota(t *testing.T) {
	s, c := new(store).start(t), keyspace.Catalog{Kind: kind.Transactional, LastID: 1}
	receive := func(full bool, quota uint64) {
		c.Revision++
		c.Keyspaces = []keyspace.Keyspace{{ID: 1, Prefix: []byte("a"), State: keyspace.Enabled, Full: full, Quota: keyspace.Quota{Bytes: quota}}}
		s.sync(c.Encode())
	}
	receive(true, 100)
	require.True(t, s.UseMargin(1, 6, 10))
	require.False(t, s.UseMargin(1, 5, 10))
	require.True(t, s.UseMargin(1, 4, 10))

	receive(true, 100)
	require.False(t, s.UseMargin(1, 1, 10))

	receive(true, 101)
	require.True(t, s.UseMargin(1, 10, 10))

	receive(false, 101)
	receive(true, 101)
	require.True(t, s.UseMargin(1, 10, 10))
}
