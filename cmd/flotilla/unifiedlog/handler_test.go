package unifiedlog_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/unifiedlog"
	"github.com/flotillakv/flotilla/security/redact"
)

func TestText(t *testing.T) {
	var b bytes.Buffer
	log := slog.New(unifiedlog.New(&b, "text", slog.LevelInfo))
	log.Debug("not seen")
	log.With("store", 1).WithGroup("raft").Warn("a region moved",
		"region", 7, "took", 1500*time.Millisecond, "err", errors.New("line 1\nline \"2\" <&>"), "empty", "", slog.Group("g", "x", true))
	log.Error("plain", "key", redact.Key("secret"))
	lines := bytes.Split(bytes.TrimSpace(b.Bytes()), []byte("\n"))
	require.Len(t, lines, 2)
	require.Regexp(t, `^\[\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d{3} [+-]\d\d:\d\d\] \[WARN\] \[handler_test.go:\d+\] \["a region moved"\] `+
		regexp.QuoteMeta(`[store=1] [raft.region=7] [raft.took=1.5s] [raft.err="line 1\nline \"2\" <&>"] [raft.empty=""] [raft.g.x=true]`)+`$`, string(lines[0]))
	require.Regexp(t, `\[ERROR\] .* \[plain\] \[key=6B#[0-9a-f]{8}\]$`, string(lines[1]))
}

func TestJSON(t *testing.T) {
	var b bytes.Buffer
	log := slog.New(unifiedlog.New(&b, "json", slog.LevelDebug))
	log.Info("hello", "took", time.Second, "err", errors.New("no"), "value", redact.Value("secret"))
	var line map[string]any
	require.NoError(t, json.Unmarshal(b.Bytes(), &line))
	require.Equal(t, "hello", line["message"])
	require.Equal(t, "INFO", line["level"])
	require.Regexp(t, `^handler_test.go:\d+$`, line["caller"])
	require.Equal(t, "1s", line["took"])
	require.Equal(t, "no", line["err"])
	require.NotContains(t, b.String(), "secret")
}
