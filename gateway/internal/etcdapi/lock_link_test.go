package etcdapi_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// breakingLink is a proxy in front of a sequencer. Once it is armed, it ends the connection instead of
// passing on the next call that contains some bytes.
type breakingLink struct {
	net.Listener
	trigger []byte
	armed   atomic.Bool
}

func (l *breakingLink) serve(sequencer string) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		go l.relay(near, sequencer)
	}
}

func (l *breakingLink) relay(near net.Conn, sequencer string) {
	defer func() { _ = near.Close() }()
	far, err := new(net.Dialer).DialContext(context.Background(), "tcp", sequencer)
	if err != nil {
		return
	}
	defer func() { _ = far.Close() }()
	go func() { _, _ = io.Copy(near, far) }()

	for buffer := make([]byte, 64<<10); ; {
		n, err := near.Read(buffer)
		if err != nil || bytes.Contains(buffer[:n], l.trigger) && l.armed.Swap(false) {
			return
		}
		_, _ = far.Write(buffer[:n])
	}
}

func TestWaiterLeavesWhileItsSequencerFails(t *testing.T) {
	t.Parallel()
	for name, request := range waits {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = listener.Close() })

		d, link := deployWithoutGateways(t), &breakingLink{Listener: listener, trigger: []byte(name)}
		d.addGateway(link.Addr().String())
		go link.serve(d.gateways[0].Addr())
		owner, lease := d.grant(), d.grant()
		d.addGateway("")

		require.NoError(t, <-d.begin(d.ctx, request(owner)))
		ctx, cancel := context.WithCancel(d.ctx)
		d.begin(ctx, request(lease))
		awaitWatches(t, d.gateways[1], 1)

		link.armed.Store(true)
		cancel()
		d.awaitKeys(name, 1)
	}
}
