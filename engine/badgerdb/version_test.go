package badgerdb

import (
	"errors"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
	"github.com/stretchr/testify/require"
)

func TestTheTestedVersionIsTheOneInGoMod(t *testing.T) {
	mod, err := os.ReadFile("../../go.mod")
	require.NoError(t, err)
	require.Contains(t, string(mod), badgerModule+" "+testedBadger+"\n")
}

// reworded is the log of a Badger that has changed one message.
type reworded struct {
	badger.Logger
	message string
}

func (r reworded) Infof(format string, args ...any)  { r.Logger.Infof(r.reword(format), args...) }
func (r reworded) Debugf(format string, args ...any) { r.Logger.Debugf(r.reword(format), args...) }

func (r reworded) reword(format string) string {
	if format == r.message {
		return "new: " + format
	}
	return format
}

func TestEveryRewordedMessageIsNoticed(t *testing.T) {
	require.NoError(t, testLinkedLog())
	for _, message := range []string{msgTable, msgCompacted, msgRotated, msgDropping, msgDropped, msgFlatten} {
		err := testLog(func(l badger.Logger) badger.Logger { return reworded{l, message} })
		require.ErrorContains(t, err, "does not log", "%q", message)
	}
}

func TestAnUntestedVersionWarnsOrIsRejected(t *testing.T) {
	var text strings.Builder
	log := slog.New(slog.NewTextHandler(&text, nil))
	fails := func() error { return errors.New("it logs nothing") }

	require.NoError(t, checkVersion(testedBadger, fails, log))
	require.ErrorIs(t, checkVersion("v4.99.0", fails, log), ErrIncompatible)
	require.ErrorIs(t, checkVersion("", fails, log), ErrIncompatible)
	require.NoError(t, checkVersion("", testLinkedLog, log))
	require.Empty(t, text.String())

	require.NoError(t, checkVersion("v4.99.0", testLinkedLog, log))
	require.Contains(t, text.String(), "linked=v4.99.0")
}
