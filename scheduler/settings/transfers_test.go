package settings_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/transferwire"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

func TestLimitsOfTransfersReplaceOnlyWhatTheyName(t *testing.T) {
	c, err := settings.Decode(nil)
	require.NoError(t, err)
	stored := func(want string) {
		t.Helper()
		text, err := json.Marshal(c.TransferLimits)
		require.NoError(t, err)
		require.JSONEq(t, want, string(text))
	}
	rate, pause := settings.TransferLimit{BytesPerSecond: new(int64(2048))}, settings.TransferLimit{AtOnce: new(0)}
	require.NoError(t, c.LimitTransfers(4, settings.TransferLimits{Send: rate, Receive: rate}))
	require.NoError(t, c.LimitTransfers(4, settings.TransferLimits{Send: pause}))
	require.NoError(t, c.LimitTransfers(5, settings.TransferLimits{Send: rate}))
	require.NoError(t, c.LimitTransfers(settings.AllStores, settings.TransferLimits{Send: rate}))
	stored(`{"0": {"send": {"bytes_per_second": 2048}}, "4": {"send": {"at_once": 0}, "receive": {"bytes_per_second": 2048}}}`)
	require.Equal(t, settings.TransferLimits{Send: rate}, c.TransferLimit(99), "a store that joins later")

	body, err := json.Marshal(map[string]any{"changes": c})
	require.NoError(t, err)
	require.EqualValues(t, c.TransferLimits, transferwire.StoredIn(body), "as a store reads them")

	lost := *c
	c, _ = settings.Decode(nil)
	require.NoError(t, c.LimitTransfers(settings.AllStores, settings.TransferLimits{Send: settings.TransferLimit{AtOnce: new(2)}}))
	c.Restore(&lost)
	stored(`{"0": {"send": {"at_once": 2, "bytes_per_second": 2048}}, "4": {"receive": {"bytes_per_second": 2048}}}`)

	c.ResetTransfers(4, true, false)
	require.Len(t, c.TransferLimits, 2)
	c.ResetTransfers(settings.AllStores, true, true)
	stored(`{}`)

	for _, bad := range []settings.TransferLimit{{AtOnce: new(-1)}, {AtOnce: new(65)}, {BytesPerSecond: new(int64(1023))}, {BytesPerSecond: new(int64(-1))}} {
		require.ErrorAs(t, c.LimitTransfers(4, settings.TransferLimits{Receive: bad}), new(*settings.Invalid))
	}
}
