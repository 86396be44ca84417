package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

func TestOnlyAKindNeedsItsLevel(t *testing.T) {
	w := newWorld(t, 1)
	w.create("both", "")
	require.Equal(t, feature.Keyspaces.Level(), w.model.Level())
	require.NotContains(t, w.keeper.current.Load().parts, levelPath)

	older := w.descriptor(1)
	older.XXX_unrecognized = kind.AppendLevel(kind.Append(nil, kind.Undecided), 5)
	require.NoError(t, w.model.PutStore(t.Context(), older))
	_, err := w.begin(Spec{Name: "shop", Kind: kind.Raw})
	require.ErrorContains(t, err, "upgrade or remove store 2")
	require.Nil(t, w.index().Named("shop"))
}

func TestAKindOutlastsItsScheduler(t *testing.T) {
	w := newWorld(t, 1)
	id, err := w.begin(Spec{Name: "shop", Kind: kind.Raw})
	require.NoError(t, err)
	_, err = w.begin(Spec{Name: "shop", Kind: kind.Transactional})
	require.ErrorContains(t, err, "already exists", "it must not join the creation")
	w.settle()

	for _, replace := range []func(){w.failOver, w.loseScheduler} {
		replace()
		w.settle()
		require.Equal(t, kind.Raw, w.index().WithID(id).Kind)
		require.Equal(t, feature.KeyspaceKinds.Level(), w.model.Level())
		require.Equal(t, "6", string(w.keeper.current.Load().parts[levelPath]))
	}
}

func TestACatalogOfALaterLevelIsNotRead(t *testing.T) {
	w := newWorld(t, 1)
	w.create("shop", "")
	_, err := w.keeper.o.KV.Commit(t.Context(), storage.Txn{Then: []storage.Op{storage.Put(levelPath, []byte("99"))}})
	require.NoError(t, err)

	_, err = read(t.Context(), w.keeper.o.KV)
	require.ErrorContains(t, err, "upgrade this scheduler")
}
