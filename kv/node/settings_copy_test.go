package node

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/settingscopy"
)

func TestAStoreKeepsTheNewestCopyOfTheSettings(t *testing.T) {
	d, log := dataDirAt(t.TempDir()), slog.New(slog.DiscardHandler)
	older, newer := settingscopy.Copy{Revision: 7, Body: []byte("{}")}, settingscopy.Copy{Revision: 8, Body: []byte(" \n\x00")}
	k := openKeptSettings(d, log)
	require.False(t, k.receive(nil))
	require.True(t, k.receive(settingscopy.Append(nil, newer)))
	require.True(t, k.receive(settingscopy.Append(nil, older)))

	write := k.write
	k.write = func([]byte) error { return errors.New("disk full") }
	k.save()
	require.Zero(t, k.stamp(), "so the scheduler sends it again")
	k.write = write
	k.save()
	require.Equal(t, newer.Stamp(), k.stamp())
	require.Equal(t, newer, openKeptSettings(d, log).current())

	text := encodeSettings(newer)
	for i := range text {
		flipped := slices.Clone(text)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, text[:i]} {
			require.NoError(t, os.WriteFile(d.Join(settingsFile), damaged, 0o600))
			require.Zero(t, openKeptSettings(d, log).current(), "%q", damaged)
		}
	}
}

func FuzzDecodeSettings(f *testing.F) {
	f.Add(encodeSettings(settingscopy.Copy{Revision: 7, Body: []byte("{}")}))
	f.Fuzz(func(t *testing.T, text []byte) {
		if c, err := decodeSettings(text); err == nil {
			require.Equal(t, text, encodeSettings(c))
		}
	})
}
