package fair

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCompanyLeavesHalfOfTheProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var company Company
		turns := NewTurns(&company, 4)
		takeAll := func(application string) (taken int, endAll func()) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()

			var ends []func()
			for end, err := turns.Take(ctx, application); err == nil; end, err = turns.Take(ctx, application) {
				ends = append(ends, end)
			}
			return len(ends), func() {
				for _, end := range ends {
					end()
				}
			}
		}

		alone, end := takeAll("A")
		require.Equal(t, 16, alone)
		beside, endOther := takeAll("B")
		require.Equal(t, 2, beside, "B does not wait for A")
		end()
		endOther()

		inCompany, end := takeAll("A")
		require.Equal(t, 2, inCompany)
		require.Nil(t, turns.Try("A"))
		end()

		<-time.After(activeFor)
		alone, end = takeAll("A")
		require.Equal(t, 16, alone)
		end()
		require.Empty(t, turns.queues)
	})
}
