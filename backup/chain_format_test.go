package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// goldenChain was written once. Every later release must restore it.
const goldenChain = "testdata/format3"

func writeGoldenChain(t *testing.T) {
	s, o := newSite(t, true), ChainOptions{CreateOptions: CreateOptions{Recipients: []string{goldenRecipient}}}
	s.write(row("apple", "red"), row("pear", "green"))
	s.increment(goldenChain, o, 0)
	s.write(row("plum", "blue"), row("quince", ""))
	s.remove("apple")
	s.increment(goldenChain, o, 1)
	s.destroy("p")
	s.add("volume", "v/")
	s.write(row("v/1", "new"))
	s.increment(goldenChain, o, 2)
	s.increment(goldenChain, o, 3)
}

func TestAReleasedChainIsRestored(t *testing.T) {
	t.Parallel()
	if *writeGolden {
		writeGoldenChain(t)
	}
	s, o, e := newSite(t, true), RestoreOptions{Identities: []string{goldenKey}}, lastEntry(t, goldenChain)
	s.Advance(max(time.Until(e.Time.Add(time.Hour)), 0)) // this machine's clock may be before the sample's
	requireVerified(t, goldenChain, goldenKey)
	require.Equal(t, []string{"volume"}, s.mustRestore(goldenChain, o).Keyspaces)
	s.requireRows("", []bulk.Row{row("quince", ""), row("v/1", "new")})
	o.At = e.Restorable[0].To
	s.requireRestores(goldenChain, "", o, row("pear", "green"), row("plum", "blue"), row("quince", ""))

	dir := copyOfGoldenChain(t)
	require.NoError(t, os.Remove(filepath.Join(dir, e.ID, layer.Name(2))))
	require.Equal(t, e.Restorable[:1], lastEntry(t, dir).Restorable)
	s.requireRestores(dir, "pl", o, row("plum", "blue"))
	for _, o.At = range []time.Time{{}, e.Restorable[1].To} {
		_, err := s.restore(dir, o)
		require.ErrorContains(t, err, layer.Name(2)+" is missing")
	}
}

func copyOfGoldenChain(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(goldenChain)))
	return dir
}

func TestEveryDamagedFileOfAChainIsNamed(t *testing.T) {
	dir := copyOfGoldenChain(t)
	for _, name := range filesOf(t, dir, lastEntry(t, dir).ID) {
		path := filepath.Join(dir, name)
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		flipped := slices.Clone(data)
		flipped[len(data)/2] ^= 1
		require.NoError(t, os.WriteFile(path, flipped, 0o600))
		_, err = Verify(t.Context(), dir, VerifyOptions{})
		require.ErrorContains(t, err, name)

		require.NoError(t, os.Remove(path))
		if filepath.Base(name) != layer.Name(3) { // without its last manifest, the chain is just shorter
			_, err = Verify(t.Context(), dir, VerifyOptions{Identities: []string{goldenKey}})
			require.ErrorContains(t, err, name)
			require.ErrorContains(t, lastEntry(t, dir).Err, name)
		}
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
}
