package wait

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recorder is a test that only records its failure.
type recorder struct {
	text  string
	ended bool
}

func (r *recorder) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }
func (r *recorder) FailNow()                          { r.ended = true }

func (r *recorder) Fatalf(format string, args ...any) {
	r.Errorf(format, args...)
	r.FailNow()
}

func TestAWaitEndsWithItsConditionOrAtTheDeadline(t *testing.T) {
	for message, wait := range map[string]func(*recorder, func() bool){
		"a leader: the condition is false": func(r *recorder, holds func() bool) { Until(r, "a leader", holds) },
		"no leader": func(r *recorder, holds func() bool) {
			Passes(r, func(t *assert.CollectT) { require.True(t, holds(), "no leader") })
		},
	} {
		for _, needed := range []time.Duration{0, time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				r, began := new(recorder), time.Now()
				wait(r, func() bool { return time.Since(began) >= needed })

				require.WithinDuration(t, began.Add(min(needed, Deadline)), time.Now(), 50*time.Millisecond)
				require.Equal(t, needed > Deadline, r.ended)
				if r.ended {
					require.Contains(t, r.text, message)
				}
			})
		}
	}
}
