// Package wait lets a test wait for something that must happen.
//
// All waits share one deadline, which only ends a hang: a busy machine must not reach it. A test
// that checks how long something takes runs in virtual time instead.
package wait

import (
	"errors"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Deadline is the time after which a wait fails the test.
const Deadline = 2 * time.Minute

// T is the part of testing.TB that a wait needs. A test script has it too.
type T interface {
	Fatalf(format string, args ...any)
}

type helper interface{ Helper() }

var errFalse = errors.New("the condition is false")

// Until is [NoError] for a condition that gives no reason.
func Until(t T, what string, holds func() bool) {
	if h, ok := t.(helper); ok {
		h.Helper()
	}

	NoError(t, what, func() error {
		if !holds() {
			return errFalse
		}
		return nil
	})
}

// NoError repeats an attempt until it returns nil. After the deadline it fails the test with the
// last error. Attempts run in the caller's goroutine, so they may end the test, and one that blocks
// is not interrupted.
func NoError(t T, what string, attempt func() error) {
	if h, ok := t.(helper); ok {
		h.Helper()
	}

	began := time.Now()
	for err := attempt(); err != nil; err = attempt() {
		waited := time.Since(began)
		if waited >= Deadline {
			t.Fatalf("timed out after %v: %s: %v", Deadline, what, err)
			return
		}

		// The pause grows, so that a short wait ends promptly and a long one takes little CPU.
		time.Sleep(min(time.Millisecond+waited/20, 50*time.Millisecond))
	}
}

// Passes repeats assertions every 20 ms until all of them pass. After the deadline it fails the
// test with their last failures. They run in another goroutine, and report to their argument.
func Passes(t require.TestingT, assertions func(*assert.CollectT)) {
	if h, ok := t.(helper); ok {
		h.Helper()
	}

	require.EventuallyWithT(t, assertions, Deadline, 20*time.Millisecond)
}
