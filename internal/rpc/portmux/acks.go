package portmux

import (
	"io"
	"net"

	"golang.org/x/net/http2"
)

// The port has exchanged the first settings with the client. The two types in this file hide that
// from the server that gets the connection, and the server's own exchange from the client.

func isSettingsAck(h http2.FrameHeader) bool {
	return h.Type == http2.FrameSettings && h.Flags.Has(http2.FlagSettingsAck) && h.Length == 0
}

// withoutClientAck drops the client's acknowledgement of greet, which may come after any number of
// other frames. A server may end a connection that acknowledges more settings than it has sent.
type withoutClientAck struct {
	net.Conn
	dropped bool
	header  [frameHeaderBytes]byte
	filled  int    // bytes of header, if a read has ended within it
	unread  []byte // the part of header that is still to be returned
	passing int    // bytes that follow before the next header
}

func (c *withoutClientAck) Read(p []byte) (int, error) {
	if !c.dropped && len(c.unread) == 0 && c.passing == 0 {
		if err := c.readHeader(); err != nil {
			return 0, err
		}
	}

	switch {
	case c.dropped:
		return c.Conn.Read(p)
	case len(c.unread) > 0:
		n := copy(p, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p[:min(len(p), c.passing)])
	c.passing -= n
	return n, err
}

func (c *withoutClientAck) readHeader() error {
	n, err := io.ReadFull(c.Conn, c.header[c.filled:])
	if err != nil {
		c.filled += n
		return err
	}
	c.filled = 0

	h := frameHeader(c.header[:])
	if isSettingsAck(h) {
		c.dropped = true
	} else {
		c.unread, c.passing = c.header[:], int(h.Length)
	}
	return nil
}

// withoutServerAck drops the server's first acknowledgement of settings, which the port has sent
// already. Servers of HTTP/2 make one write at a time, and none after a write has failed.
type withoutServerAck struct {
	net.Conn
	dropped bool
	header  []byte // the beginning of a frame, if a write has ended within its header
	passing int    // bytes that follow before the next header
}

func (c *withoutServerAck) Write(p []byte) (int, error) {
	if c.dropped {
		return c.Conn.Write(p)
	}

	if rest := c.withoutAck(p); len(rest) > 0 {
		if _, err := c.Conn.Write(rest); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// withoutAck returns what the client must get of the server's next bytes.
func (c *withoutServerAck) withoutAck(p []byte) (rest []byte) {
	for len(p) > 0 && !c.dropped {
		if c.passing > 0 {
			n := min(len(p), c.passing)
			rest, p = append(rest, p[:n]...), p[n:]
			c.passing -= n
			continue
		}

		n := min(len(p), frameHeaderBytes-len(c.header))
		c.header, p = append(c.header, p[:n]...), p[n:]
		if len(c.header) < frameHeaderBytes {
			break
		}

		if h := frameHeader(c.header); isSettingsAck(h) {
			c.dropped = true
		} else {
			rest, c.passing = append(rest, c.header...), int(h.Length)
		}
		c.header = c.header[:0]
	}
	return append(rest, p...)
}
