package badgerdb

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"
)

// The engine learns of compactions and full memtables only from Badger's log (logger.go). A program
// that embeds Flotilla may link a later Badger, whose messages differ. The checks that depend on
// them would then never run, and nobody would notice.
const (
	badgerModule = "github.com/dgraph-io/badger/v4"
	testedBadger = "v4.9.6"
)

// linkedBadger returns the version of Badger in this program, or "" if the build does not say.
var linkedBadger = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, module := range info.Deps {
		switch {
		case module.Path != badgerModule:
		case module.Replace != nil:
			return module.Version + " (replaced)"
		default:
			return module.Version
		}
	}
	return ""
})

var testLinkedLog = sync.OnceValue(func() error {
	return testLog(func(l badger.Logger) badger.Logger { return l })
})

// checkVersion rejects an untested version of Badger that fails a test of its log. One that passes
// still gets a warning if it is known to differ, because the test cannot provoke the messages
// about failures.
func checkVersion(version string, test func() error, log *slog.Logger) error {
	if version == testedBadger {
		return nil
	}

	if err := test(); err != nil {
		return fmt.Errorf("%w: %v; build with %s %s, or use pebble", ErrIncompatible, err, badgerModule, testedBadger)
	}
	if version == "" { // as in the tests of most packages
		return nil
	}
	log.Warn("this program links an untested version of Badger; it has passed a short test, but prefer the tested version",
		"linked", version, "tested", testedBadger)
	return nil
}

// ErrIncompatible is returned by Open if the program links a version of Badger whose compactions the
// engine cannot check. The directory is unchanged.
var ErrIncompatible = errors.New("the version of Badger in this program could lose data unnoticed")
