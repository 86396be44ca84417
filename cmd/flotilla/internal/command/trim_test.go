package command

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryIsTrimmedOnceAfterWork(t *testing.T) {
	const mib = 1 << 20
	var x trimmer
	for _, step := range []struct {
		allocated uint64
		due       bool
	}{
		{100 * mib, false}, // busy
		{200 * mib, false},
		{201 * mib, true}, // idle after work
		{202 * mib, false},
		{210 * mib, false}, // still little since then
		{218 * mib, false},
		{226 * mib, false},
		{234 * mib, true}, // but it adds up
		{300 * mib, false},
	} {
		require.Equal(t, step.due, x.due(step.allocated), "at %d MiB", step.allocated/mib)
	}
}
