package network

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// connectedPair returns both ends of a connection, of which only the first has raw calls.
func connectedPair(t *testing.T) (net.Conn, *net.TCPConn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()

	ours, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	theirs, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = ours.Close(), theirs.Close() })
	return WithRawCalls(ours), theirs.(*net.TCPConn)
}

func TestRawCallsCarryMoreThanTheSocketHolds(t *testing.T) {
	ours, theirs := connectedPair(t)
	sent := make([]byte, 32<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)

	go func() {
		_, _ = io.CopyN(theirs, theirs, int64(len(sent)))
		_ = theirs.CloseWrite()
	}()
	written := make(chan error)
	go func() {
		_, err := io.Copy(ours, bytes.NewReader(sent)) // fails after a short write
		written <- err
	}()

	received, err := io.ReadAll(ours)
	require.NoError(t, errors.Join(err, <-written))
	assert.True(t, bytes.Equal(sent, received))
}

func TestRawCallsFailAsThoseOfPackageNet(t *testing.T) {
	ours, theirs := connectedPair(t)
	read := func() error {
		_, err := ours.Read(make([]byte, 1))
		op, is := errors.AsType[*net.OpError](err)
		require.True(t, is, "%v", err)
		assert.Equal(t, "read", op.Op) // net/http looks for it
		return err
	}

	require.NoError(t, ours.SetDeadline(time.Now().Add(time.Millisecond)))
	assert.True(t, os.IsTimeout(read()))
	require.NoError(t, ours.SetDeadline(time.Time{}))

	require.NoError(t, errors.Join(theirs.SetLinger(0), theirs.Close()))
	assert.ErrorAs(t, read(), new(*os.SyscallError))
	_, err := ours.Write([]byte{1})
	assert.ErrorAs(t, err, new(*os.SyscallError))

	require.NoError(t, ours.Close())
	assert.ErrorIs(t, read(), net.ErrClosed)
}
