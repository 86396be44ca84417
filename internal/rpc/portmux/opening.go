package portmux

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	frameHeaderBytes = 9
	pingBytes        = 8
	// headerTableBytes is HTTP/2's default, which holds until a server announces another size.
	headerTableBytes = 4096

	// maxOpeningBytes limits what is read up to the end of the first request's headers.
	maxOpeningBytes = 32 << 10
)

var errUnusual = errors.New("the first frames of HTTP/2 are too long, or malformed")

// opening reads the first frames of an HTTP/2 connection, and keeps them for the server that gets it.
type opening struct {
	conn    net.Conn
	kept    []byte
	next    int  // where the next frame begins in kept
	headers int  // where the first HEADERS frame begins, or 0
	total   int  // bytes that were read, including those that are not kept
	greeted bool // the client has a preface that its server has not sent
}

func newOpening(conn net.Conn, head []byte) *opening {
	return &opening{conn: conn, kept: head, next: len(http2.ClientPreface), total: len(head)}
}

// greet sends a server's preface, for which most clients of gRPC wait before their first call. It has
// no settings, so it binds neither server, whose own preface is then an ordinary change of settings.
func (o *opening) greet() error {
	if err := o.conn.SetWriteDeadline(time.Now().Add(SniffTimeout)); err != nil {
		return err
	}

	o.greeted = true
	return http2.NewFramer(o.conn, nil).WriteSettings()
}

// firstRequest returns the headers of the first request. It can be called again after a timeout.
func (o *opening) firstRequest() ([]hpack.HeaderField, error) {
	for {
		if err := o.fill(o.next + frameHeaderBytes); err != nil {
			return nil, err
		}
		h := frameHeader(o.kept[o.next:])
		end := o.next + frameHeaderBytes + int(h.Length)
		if err := o.fill(end); err != nil {
			return nil, err
		}

		if h.Type == http2.FrameHeaders && o.headers == 0 {
			o.headers = o.next
		}
		switch {
		case o.headers > 0 && h.Flags.Has(http2.FlagHeadersEndHeaders): // CONTINUATION has the same flag
			return decodeHeaders(o.kept[o.headers:end])
		case o.headers == 0 && o.greeted && h.Type == http2.FramePing && h.Flags == 0 && h.Length == pingBytes:
			// An idle client would otherwise take the server for dead.
			if err := http2.NewFramer(o.conn, nil).WritePing(true, [pingBytes]byte(o.kept[end-pingBytes:end])); err != nil {
				return nil, err
			}
			o.kept = slices.Delete(o.kept, o.next, end)
		default:
			o.next = end
		}
	}
}

// fill reads until size bytes are kept.
func (o *opening) fill(size int) error {
	had := len(o.kept)
	missing := size - had
	if missing <= 0 {
		return nil
	}
	if o.total+missing > maxOpeningBytes {
		return errUnusual
	}

	o.kept = slices.Grow(o.kept, missing)
	n, err := io.ReadFull(o.conn, o.kept[had:size])
	o.kept, o.total = o.kept[:had+n], o.total+n
	return err
}

// frameHeader decodes the beginning of a frame. REQUIRES: it has frameHeaderBytes.
func frameHeader(frame []byte) http2.FrameHeader {
	h, _ := http2.ReadFrameHeader(bytes.NewReader(frame)) // it fails only for lack of bytes
	return h
}

func decodeHeaders(frames []byte) ([]hpack.HeaderField, error) {
	reader := http2.NewFramer(io.Discard, bytes.NewReader(frames))
	reader.ReadMetaHeaders, reader.MaxHeaderListSize = hpack.NewDecoder(headerTableBytes, nil), maxOpeningBytes

	frame, err := reader.ReadFrame()
	headers, is := frame.(*http2.MetaHeadersFrame)
	if err != nil || !is || headers.Truncated {
		return nil, errUnusual
	}
	return headers.Fields, nil
}

// replay returns the connection as it would be if only its server had used it.
func (o *opening) replay() net.Conn {
	again := &rewound{Conn: o.conn, head: o.kept}
	if !o.greeted {
		return again
	}
	return &withoutFirstAck{Conn: again, passing: len(http2.ClientPreface)}
}

// withoutFirstAck drops the client's acknowledgement of greet, which may come after any number of
// other frames. A server may end a connection that acknowledges more settings than it has sent.
type withoutFirstAck struct {
	net.Conn
	dropped bool
	header  [frameHeaderBytes]byte
	filled  int    // bytes of header, if a read has ended within it
	unread  []byte // the part of header that is still to be returned
	passing int    // bytes that follow before the next header
}

func (c *withoutFirstAck) Read(p []byte) (int, error) {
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

func (c *withoutFirstAck) readHeader() error {
	n, err := io.ReadFull(c.Conn, c.header[c.filled:])
	if err != nil {
		c.filled += n
		return err
	}
	c.filled = 0

	h := frameHeader(c.header[:])
	if h.Type == http2.FrameSettings && h.Flags.Has(http2.FlagSettingsAck) && h.Length == 0 {
		c.dropped = true
	} else {
		c.unread, c.passing = c.header[:], int(h.Length)
	}
	return nil
}
