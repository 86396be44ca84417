package admin

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestCutsAscendAndShareThePrefix(t *testing.T) {
	require.Equal(t, "k4 k8 kc", string(bytes.Join(cutsAfter([]byte("k"), alphabets["hex"], 4), []byte(" "))))
	require.Equal(t, "33 66", string(bytes.Join(cutsAfter(nil, alphabets["digits"], 3), []byte(" "))))
	for name, letters := range alphabets {
		for _, parts := range []int{2, 7, 10, 256, 1000, maxParts} {
			last, cuts := []byte("k"), cutsAfter([]byte("k"), letters, parts)
			require.Len(t, cuts, parts-1)
			for _, cut := range cuts {
				require.True(t, bytes.Compare(last, cut) < 0 && cut[0] == 'k', "%d parts of %s: %q after %q", parts, name, cut, last)
				last = cut
			}
		}
	}
}

func TestPresplitWaitsForItsSplits(t *testing.T) {
	const (
		none    = `{"processed-percentage":0,"pending":true}`
		half    = `{"processed-percentage":50,"regions-id":[7],"pending":true}`
		whole   = `{"processed-percentage":100,"regions-id":[7,8]}`
		refused = `{"processed-percentage":50,"regions-id":[7],"why":"the key is too long"}`
	)
	for name, c := range map[string]struct {
		answers []string
		code    int
		says    string
	}{
		"slow":        {answers: []string{none, half, half, whole}},
		"rejected":    {[]string{refused}, command.ExitPrecondition, "only 1 of 2 parts exist: the key is too long"},
		"out of time": {[]string{none}, command.ExitTimeout, "not scattered"},
	} {
		t.Run(name, func(t *testing.T) {
			api := admin.NewClient("http://scheduler", func(*http.Request) (*http.Response, error) {
				if len(c.answers) == 0 {
					return nil, context.DeadlineExceeded
				}
				answer := c.answers[0]
				c.answers = c.answers[1:]
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(answer))}, nil
			})
			regions, err := splitRegions(t.Context(), api, []string{"61", "62"})
			require.Equal(t, c.code, command.ExitCode(err))
			if c.code == command.ExitOK {
				require.Equal(t, []uint64{7, 8}, regions)
			} else {
				require.ErrorContains(t, err, c.says)
			}
		})
	}
}
