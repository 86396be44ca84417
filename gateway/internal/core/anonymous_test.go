package core

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnonymousCallsWaitInLimitedNumberAndTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cs, slots := new(Connections), make(Slots, 1)
		require.True(t, cs.AwaitSlot(t.Context(), slots, nil))

		var served, rejected atomic.Int32
		for range maxAnonymousWaiting + 5 {
			go func() {
				if cs.AwaitSlot(t.Context(), slots, nil) {
					served.Add(1)
				} else {
					rejected.Add(1)
				}
			}()
		}
		synctest.Wait()
		assert.EqualValues(t, 5, rejected.Load())
		assert.True(t, cs.AwaitSlot(t.Context(), make(Slots, 1), nil), "another connection has its own slots")

		slots.Release()
		time.Sleep(anonymousWait) //sleep: the time is virtual
		synctest.Wait()
		assert.EqualValues(t, 1, served.Load())
		assert.EqualValues(t, maxAnonymousWaiting+4, rejected.Load())

		began, exempt := time.Now(), make(chan struct{})
		time.AfterFunc(time.Second, func() { close(exempt) })
		assert.False(t, cs.AwaitSlot(t.Context(), slots, exempt))
		assert.Equal(t, time.Second, time.Since(began))
	})
}
