package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAHalfIsCheckedRarely(t *testing.T) {
	for wrong, want := range map[bool]int{false: 15, true: 600} {
		var h halfCheck
		began, checks := time.Now(), 0
		check := func() bool {
			checks++
			h.isWrong(began.Add(time.Hour), nil) // another request neither waits nor checks
			return wrong
		}

		for passed := time.Duration(0); passed < 10*time.Minute; passed += 100 * time.Millisecond {
			require.Equal(t, wrong, h.isWrong(began.Add(passed), check))
		}
		require.Equal(t, want, checks)
	}
}
