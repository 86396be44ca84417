package node

import (
	"errors"
	"log/slog"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// files is a Dir in memory.
type files map[string][]byte

func (f files) Read(name string) ([]byte, bool, error) { return f[name], f[name] != nil, nil }

func (f files) Write(name string, text []byte) error {
	f[name] = text
	return nil
}

func TestAStoreKeepsTheNewestCopyOfTheSettings(t *testing.T) {
	d, log := files{}, slog.New(slog.DiscardHandler)
	older, newer := extpb.SettingsCopy{Revision: 7, Body: []byte("{}")}, extpb.SettingsCopy{Revision: 8, Body: []byte(" \n\x00")}
	k := openKeptSettings(d, "SETTINGS", log)
	require.False(t, k.Receive(extpb.SettingsCopy{}))
	require.True(t, k.Receive(newer))
	require.True(t, k.Receive(older))

	write := k.write
	k.write = func([]byte) error { return errors.New("disk full") }
	k.save()
	require.Zero(t, k.Stamp(), "so the scheduler sends it again")
	k.write = write
	k.save()
	require.Equal(t, newer.Stamp(), k.Stamp())
	require.Equal(t, newer, openKeptSettings(d, "SETTINGS", log).Current())

	text := encodeSettings(newer)
	for i := range text {
		flipped := slices.Clone(text)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, text[:i]} {
			d["SETTINGS"] = damaged
			require.Zero(t, openKeptSettings(d, "SETTINGS", log).Current(), "%q", damaged)
		}
	}
}

func FuzzDecodeSettings(f *testing.F) {
	f.Add(encodeSettings(extpb.SettingsCopy{Revision: 7, Body: []byte("{}")}))
	f.Fuzz(func(t *testing.T, text []byte) {
		if c, err := decodeSettings(text); err == nil {
			require.Equal(t, text, encodeSettings(c))
		}
	})
}
