package network

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// lengthBytes is the size of the length that precedes a DNS message in a stream.
	lengthBytes = 2

	// maxDatagramBytes is well above the size of response that Go's resolver asks for.
	maxDatagramBytes = 4096
)

// query is a DNS query that can be sent to several servers.
type query struct {
	protocol string // "udp" or "tcp"
	message  []byte
}

// send returns the response of one server.
func (q query) send(ctx context.Context, server string) ([]byte, error) {
	conn, err := new(net.Dialer).DialContext(ctx, q.protocol, server)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // ends the read
	defer stop()

	request, read := q.message, readDatagram
	if q.protocol == "tcp" {
		request, read = withLength(q.message), readWithLength
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}

	// A message begins with its id. Stray ones are skipped, and Go's resolver checks the rest.
	id := q.message[:2]
	for {
		response, err := read(conn)
		if err != nil || bytes.HasPrefix(response, id) {
			return response, err
		}
	}
}

func readDatagram(r io.Reader) ([]byte, error) {
	message := make([]byte, maxDatagramBytes)
	n, err := r.Read(message)
	return message[:n], err
}

func withLength(message []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...)
}

func readWithLength(r io.Reader) ([]byte, error) {
	var length [lengthBytes]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}

	message := make([]byte, binary.BigEndian.Uint16(length[:]))
	_, err := io.ReadFull(r, message)
	return message, err
}

// findsName reports whether a response says that the name exists. A server that has no authority
// and offers no recursion only refers to other servers.
func findsName(response []byte) bool {
	h, err := new(dnsmessage.Parser).Start(response)
	return err == nil && h.RCode == dnsmessage.RCodeSuccess && (h.Authoritative || h.RecursionAvailable)
}

// deniesName reports whether a response says that the name does not exist.
func deniesName(response []byte) bool {
	h, err := new(dnsmessage.Parser).Start(response)
	return err == nil && h.RCode == dnsmessage.RCodeNameError
}

// queryConn presents a function to Go's resolver as a connection. It is no net.PacketConn, so the
// resolver uses the format of streams for either protocol.
type queryConn struct {
	exchange  func(message []byte) ([]byte, error)
	queries   bytes.Buffer
	responses bytes.Buffer
}

func (c *queryConn) Write(p []byte) (int, error) { return c.queries.Write(p) }

func (c *queryConn) Read(p []byte) (int, error) {
	if c.responses.Len() == 0 {
		message, err := readWithLength(&c.queries)
		if err != nil {
			return 0, err
		}
		response, err := c.exchange(message)
		if err != nil {
			return 0, err
		}
		c.responses.Write(withLength(response))
	}
	return c.responses.Read(p)
}

// The rest of net.Conn has nothing to do: exchange owns the sockets and knows the deadline.

func (*queryConn) Close() error                     { return nil }
func (*queryConn) LocalAddr() net.Addr              { return nil }
func (*queryConn) RemoteAddr() net.Addr             { return nil }
func (*queryConn) SetDeadline(time.Time) error      { return nil }
func (*queryConn) SetReadDeadline(time.Time) error  { return nil }
func (*queryConn) SetWriteDeadline(time.Time) error { return nil }
