package grpcapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func FuzzParseTimeout(f *testing.F) {
	for text, want := range map[string]time.Duration{
		"5S": 5 * time.Second, "250m": 250 * time.Millisecond, "99999999H": 2562047 * time.Hour,
		"": 0, "S": 0, "5": 0, "-5S": 0, "5s": 0, "123456789n": 0,
	} {
		got, err := parseTimeout(text)
		require.Equal(f, want, got, text)
		require.Equal(f, want == 0, err != nil, text)
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		timeout, _ := parseTimeout(text)
		require.GreaterOrEqual(t, timeout, time.Duration(0))
	})
}
