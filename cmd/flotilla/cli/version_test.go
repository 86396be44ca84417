package cli

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/release"
)

func TestVersionNeedsNoTag(t *testing.T) {
	number := release.Number()
	const pseudo = "v0.0.0-20261220101112-0123456789ab"
	checkout := []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789abcdef"}, {Key: "vcs.modified", Value: "true"}}
	for _, c := range []struct {
		version         string
		settings        []debug.BuildSetting
		release, commit string
	}{
		{pseudo, nil, number + "+0123456", "0123456789ab"}, // go install ...@COMMIT
		{"v1.2.3", nil, "v1.2.3", "unknown"},               // go install ...@v1.2.3
		{pseudo + "+dirty", checkout, number + "+0123456-dirty", "0123456789abcdef-dirty"},
		{"(devel)", nil, number + "+dev", "unknown"},
		{"", checkout, number + "+0123456-dirty", "0123456789abcdef-dirty"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.version}, Settings: c.settings}
		require.Equal(t, c.release, versionOf(info, commitOf(info)), c.version)
		require.Equal(t, c.commit, commitOf(info), c.version)
	}
	require.Equal(t, number+"+dev", versionOf(nil, "unknown"))
	require.Equal(t, "unknown", commitOf(nil))
}
