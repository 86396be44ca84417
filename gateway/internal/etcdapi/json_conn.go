package etcdapi

import (
	"net"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/security/guard"
)

// pacedListener lets a JSON message of any size be one write, and thereby one chunk of HTTP/1.1.
// Clients such as etcd3gw decode each chunk by itself. The deadline for a piece of the message must
// therefore be renewed below net/http.
type pacedListener struct {
	net.Listener
	patience time.Duration
}

func (l pacedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	paced := pacedConn{conn, l.patience}
	if secure, is := conn.(guard.Secured); is {
		return securePacedConn{paced, secure}, nil
	}
	return paced, nil
}

// pacedConn renews its write deadline whenever the client has taken a whole piece of a write.
type pacedConn struct {
	net.Conn
	patience time.Duration
}

type securePacedConn struct {
	pacedConn
	guard.Secured
}

func (c pacedConn) Write(data []byte) (n int, _ error) {
	for piece := range slices.Chunk(data, pieceBytes) {
		if n > 0 {
			_ = c.SetWriteDeadline(time.Now().Add(c.patience)) // or the write fails too
		}

		written, err := c.Conn.Write(piece)
		n += written
		if err != nil {
			return n, err
		}
	}
	return n, nil
}
