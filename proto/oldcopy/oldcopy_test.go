package oldcopy_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/proto/oldcopy"
)

// These bytes are in the storage of schedulers.
func TestFieldsArePinned(t *testing.T) {
	require.Zero(t, oldcopy.Position(nil))
	fields := oldcopy.WithPosition(kind.AppendLevel(nil, 1), 300)
	require.Equal(t, "\x98\xb5\x18\x01"+"\xa8\xb5\x18\xac\x02", string(fields))
	fields = oldcopy.WithPosition(fields, 7)
	require.Equal(t, "\x98\xb5\x18\x01"+"\xa8\xb5\x18\x07", string(fields))
	require.EqualValues(t, 7, oldcopy.Position(fields))
	require.EqualValues(t, 1, kind.LevelOf(fields))

	require.False(t, oldcopy.IsMarked(fields))
	require.True(t, oldcopy.IsMarked(oldcopy.Mark()))
	require.Equal(t, "\xb8\xb5\x18\x01", string(oldcopy.MarkSilent()))
	require.Equal(t, "\xc0\xb5\x18\x01"+"\xc8\xb5\x18\x01", string(oldcopy.MarkReport(true)))
	require.False(t, oldcopy.IsMarked(oldcopy.MarkSilent()) || oldcopy.IsSilent(oldcopy.Mark()))
}
