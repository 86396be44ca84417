package command

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The first 10 MiB are the work of an earlier run, and do not count for the rate.
func TestTheThreeFormsOfProgress(t *testing.T) {
	for want, p := range map[string]*Progress{
		"flotilla: loading: 25 %, 7 keys, 20MiB, 1MiB/s, 1m1s left\n":                                                             {},
		`{"step":"loading","keys":7,"bytes":20971520,"total_bytes":83886080,"bytes_per_second":1048576,"seconds_left":60}` + "\n": {json: true},
		"\r\x1b[?7lloading [####------------] 25 %, 7 keys, 20MiB, 1MiB/s, 1m1s left\x1b[K\x1b[?7h\r\x1b[K":                       {terminal: true},
	} {
		var out bytes.Buffer
		p.con = &Console{Err: &out, terminal: &out}
		p.show(time.Now())
		p.Set("loading", 1, 10<<20, 0)
		p.Set("loading", 7, 20<<20, 80<<20)
		p.show(p.step.began.Add(10 * time.Second))
		p.erase()
		require.Equal(t, want, out.String())
	}
}

func TestAnEstimateThatWasTooLowEndsAtTheBarsEnd(t *testing.T) {
	s := step{Bytes: 30, Total: 20, moved: time.Now()}.at(time.Now())
	require.Equal(t, "[################] ", s.bar())
	require.Zero(t, s.Left)
	require.Contains(t, s.at(s.moved.Add(time.Minute)).figures(), ", no progress for 1m0s")
}
