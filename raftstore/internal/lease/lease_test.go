package lease

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLeaseCountsFromWhenTheRoundWasSent(t *testing.T) {
	const second = time.Second
	l := Lease{length: second, Open: true}
	require.Zero(t, l.Published())

	l.OnSent(1, 10*second)
	l.OnSent(0, 11*second) // nothing was sent
	l.OnSent(2, 12*second)
	require.Zero(t, l.Published(), "nothing is confirmed")
	l.OnConfirmed(1)
	require.EqualValues(t, 11*second, l.Published())
	l.OnConfirmed(1)
	require.EqualValues(t, 11*second, l.Published(), "an old answer extends nothing")
	l.OnConfirmed(2)
	require.EqualValues(t, 13*second, l.Published())

	// A round without a stamp counts from the one before it, never from one after it.
	l.OnSent(4, 20*second)
	l.OnSent(7, 30*second)
	l.OnConfirmed(5)
	require.EqualValues(t, 21*second, l.Published())
	l.OnConfirmed(3)
	require.EqualValues(t, 21*second, l.Published(), "a lease does not get shorter by an answer")

	l.Withdraw()
	require.Zero(t, l.Published())
	l.Open = true
	l.OnConfirmed(7)
	require.Zero(t, l.Published(), "rounds of an earlier leadership do not count")
}

func TestLeaseIsClosedBeforeAnOwnEntryIsApplied(t *testing.T) {
	l := Lease{length: time.Second}
	l.OnSent(1, time.Second)
	l.OnConfirmed(1)
	require.Zero(t, l.Published())
}
