package redact_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/redact"
)

func TestUserDataIsNeverPrinted(t *testing.T) {
	secret := "planted-marker"
	key, value := redact.Key(secret), redact.Value(secret)
	var out bytes.Buffer
	for _, handler := range []slog.Handler{slog.NewTextHandler(&out, nil), slog.NewJSONHandler(&out, nil)} {
		slog.New(handler).Info("x", "key", key, "value", value, "both", []any{key, value})
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%X", "%d"} {
		fmt.Fprintf(&out, verb+verb+"\n", key, value)
	}
	require.NoError(t, json.NewEncoder(&out).Encode(map[string]any{"key": key, "value": value}))
	require.NotContains(t, out.String(), secret)
	require.NotContains(t, out.String(), fmt.Sprintf("%x", secret))

	require.Equal(t, fmt.Sprint(key), fmt.Sprint(value), "equal bytes can be recognised")
	require.NotEqual(t, fmt.Sprint(key), fmt.Sprint(redact.Key("planted-marker2")))

	redact.ShowUserData(true)
	defer redact.ShowUserData(false)
	require.Equal(t, fmt.Sprintf("%x", secret), fmt.Sprint(key))
}
