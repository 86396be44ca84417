package security

import "net"

// offering is a connection below TLS. It keeps what the client has offered in its handshake, of which
// tls.ConnectionState has only the server's choice.
type offering struct {
	net.Conn
	protocols []string
}

// OfferedProtocols returns the client's list for ALPN. REQUIRES: a read has succeeded.
func (c *accepted) OfferedProtocols() []string { return c.NetConn().(*offering).protocols }
