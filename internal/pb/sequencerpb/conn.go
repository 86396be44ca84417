package sequencerpb

import (
	"context"
	"io"
	"net"
	"slices"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/network"
)

const (
	// chunkBytes lets the receiver hear of a large message long before it has all of it.
	chunkBytes = 16 << 10

	// A fixed window spares the pings with which gRPC measures the bandwidth.
	windowBytes = 16 << 20
)

// stream is either end of Sequencer.Link.
type stream interface {
	Send(*Chunk) error
	Recv() (*Chunk, error)
}

// conn presents a stream as bytes.
type conn struct {
	stream
	unread []byte
	close  func()
}

// Dial opens a link to a store, on a connection of its own. The context limits only the call.
func Dial(ctx context.Context, addr string, options ...grpc.DialOption) (io.ReadWriteCloser, error) {
	windows := []grpc.DialOption{grpc.WithInitialWindowSize(windowBytes), grpc.WithInitialConnWindowSize(windowBytes)}
	cc, err := network.Dial(addr, append(windows, options...)...)
	if err != nil {
		return nil, err
	}

	closeConn := func() { _ = cc.Close() } // fails only if it is closed
	defer context.AfterFunc(ctx, closeConn)()

	s, err := NewSequencerClient(cc).Link(context.WithoutCancel(ctx))
	if err != nil {
		closeConn()
		return nil, err
	}
	return clientConn{&conn{stream: s, close: closeConn}}, nil
}

// clientConn leaves it to Read to report that the stream has ended, because only Recv has the status.
type clientConn struct{ *conn }

func (c clientConn) Write(p []byte) (int, error) {
	if _, err := c.conn.Write(p); err != nil && err != io.EOF {
		return 0, err
	}
	return len(p), nil
}

// Serve is the handler of a link. It passes the connection to serve, and returns when that is closed.
// Only the handler's return interrupts a stream, so serve runs in another goroutine.
func Serve(s Sequencer_LinkServer, serve func(io.ReadWriteCloser)) error {
	open, closeConn := context.WithCancel(context.Background())
	go func() {
		defer closeConn()
		serve(&conn{stream: s, close: closeConn})
	}()

	<-open.Done()
	return net.ErrClosed
}

func (c *conn) Read(p []byte) (int, error) {
	for len(c.unread) == 0 {
		chunk, err := c.Recv()
		if err != nil {
			return 0, err
		}
		c.unread = chunk.Data
	}

	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// Write does not keep p, because Send has encoded a message when it returns.
func (c *conn) Write(p []byte) (int, error) {
	for data := range slices.Chunk(p, chunkBytes) {
		if err := c.Send(&Chunk{Data: data}); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (c *conn) Close() error {
	c.close()
	return nil
}
