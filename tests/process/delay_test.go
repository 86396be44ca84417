package process

import (
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// arrivals records what is written, and when.
type arrivals struct {
	begin time.Time
	seen  []string
}

func (a *arrivals) Write(data []byte) (int, error) {
	a.seen = append(a.seen, fmt.Sprintf("%s at %v", data, time.Since(a.begin)))
	return len(data), nil
}

func TestDelaysOverlapAndKeepTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := &arrivals{begin: time.Now()}
		line, buffer := delayLine{to: got}, []byte("a")
		for _, delay := range []time.Duration{0, time.Second, time.Second, 0, 2 * time.Second} {
			require.NoError(t, line.write(buffer, delay))
			buffer[0]++
		}

		line.close()
		require.Equal(t, []string{"a at 0s", "b at 1s", "c at 1s", "d at 1s", "e at 2s"}, got.seen)
	})
}

func TestAFullDelayLineReportsAFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := io.Pipe()
		err := from.Close()
		line := delayLine{to: to}
		for err == nil {
			err = line.write([]byte("a"), time.Second)
		}

		line.close()
		require.ErrorIs(t, err, io.ErrClosedPipe)
	})
}
