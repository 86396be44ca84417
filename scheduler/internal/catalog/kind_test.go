package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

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
		require.EqualValues(t, feature.Floor, w.model.Level())
		require.Equal(t, "8", string(w.keeper.current.Load().parts[levelPath]))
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
