package peerlink

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func ignore([]byte) error { return nil }

func TestIdleLinkStaysAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		sender, receiver, sizes := New(t.Context()), New(t.Context()), make(chan int, 3)
		go func() { _ = sender.Run(near, 1, ignore) }()
		go func() {
			_ = receiver.Run(far, 1<<20, func(data []byte) error {
				var m wrapperspb.BytesValue
				err := proto.Unmarshal(data, &m)
				sizes <- len(m.Value)
				return err
			})
		}()

		<-time.After(10 * Timeout)
		for _, size := range []int{1, 2 * bufferBytes, 3, 1 << 20} {
			sender.Send(wrapperspb.Bytes(make([]byte, size)))
		}
		require.Equal(t, []int{1, 2 * bufferBytes, 3}, []int{<-sizes, <-sizes, <-sizes})

		<-sender.Context().Done()
		require.ErrorContains(t, context.Cause(receiver.Context()), "the limit is")
	})
}

func TestSilentLinkEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, _ := net.Pipe()
		l, began := New(t.Context()), time.Now()
		require.ErrorIs(t, l.Run(near, 1, ignore), ErrSilent)
		require.Equal(t, Timeout+tick, time.Since(began))
		require.True(t, l.Overdue())
	})
}

func TestCongestedLinkMakesSendersWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, large := New(t.Context()), wrapperspb.Bytes(make([]byte, congestedBytes))
		require.NoError(t, l.SendWhenReady(t.Context(), large))

		brief, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, l.SendWhenReady(brief, large), context.DeadlineExceeded)

		near, far := net.Pipe()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		time.AfterFunc(time.Second, func() { _ = l.Run(near, 1, ignore) })
		require.NoError(t, l.SendWhenReady(t.Context(), large))
	})
}

func FuzzRead(f *testing.F) {
	f.Add([]byte("\x00\x03abc\xff\x01"))
	f.Fuzz(func(t *testing.T, data []byte) {
		require.Error(t, read(bufio.NewReader(bytes.NewReader(data)), 100, func(message []byte) error {
			require.LessOrEqual(t, len(message), 100)
			require.True(t, len(message) > 0 && bytes.Contains(data, message))
			return nil
		}))
	})
}
