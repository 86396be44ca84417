package security

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
)

// HandshakeError explains a failed connection to a server: one end rejects the other's
// certificate, or only one end uses TLS.
type HandshakeError struct {
	Server string // its address
	Why    string
	Ours   bool // the server rejects our certificate, or requires one
}

func (e *HandshakeError) Error() string { return e.Server + ": " + e.Why }

// Code returns "certificate_rejected" if Ours is set, and "handshake_failed" otherwise.
func (e *HandshakeError) Code() string {
	if e.Ours {
		return errcode.CertificateRejected
	}
	return errcode.HandshakeFailed
}

// explain returns why a handshake failed, nil if its error says nothing of certificates.
func (t *TLS) explain(server net.Addr, ours *material, err error) *HandshakeError {
	var (
		unverified *tls.CertificateVerificationError
		remote     *net.OpError
		noTLS      tls.RecordHeaderError
	)
	now := time.Now()
	switch {
	case errors.As(err, &unverified) && len(unverified.UnverifiedCertificates) > 0:
		theirs := unverified.UnverifiedCertificates[0]
		return &HandshakeError{Server: server.String(), Why: "the server's " + nameOf(theirs) + " " + whyNot(err, theirs, now, "an authority in our ca-path "+t.CAPath)}
	case errors.As(err, &noTLS):
		return &HandshakeError{Server: server.String(), Why: "the server does not use TLS: leave ca-path, cert-path and key-path out"}
	case errors.As(err, &remote) && remote.Op == "remote error":
		why, known := refusedWith[remote.Err.Error()]
		if !known {
			return &HandshakeError{Server: server.String(), Why: "the server ends the handshake: " + remote.Err.Error()}
		}
		bad := t.check(ours, now, Use{Dials: true})
		if bad == nil { // the local check finds no fault
			bad = &BadFile{"cert-path", t.CertPath, nameOf(ours.certificate.Leaf) + " " + why}
		}
		return &HandshakeError{server.String(), "the server refuses our certificate: " + bad.Error(), true}
	}
	return nil
}

// refusedWith has the alerts of TLS by which a server refuses a certificate.
var refusedWith = map[string]string{
	tls.AlertError(42).Error():  "may not connect: security.cert-allowed-cn of the server does not name it, or only applications of its site may",
	tls.AlertError(43).Error():  "is of a kind that the server does not support",
	tls.AlertError(44).Error():  "is revoked",
	tls.AlertError(45).Error():  "is not valid by the server's clock",
	tls.AlertError(46).Error():  "is refused for a reason that the server does not report",
	tls.AlertError(48).Error():  "is not signed by an authority in the server's ca-path",
	tls.AlertError(116).Error(): "is not signed by an authority in the server's ca-path", // so the client did not send it
}

// Plaintext returns credentials without TLS that notice a server with it.
func Plaintext() credentials.TransportCredentials {
	return &plaintext{insecure.NewCredentials(), new(failure)}
}

type plaintext struct {
	credentials.TransportCredentials
	*failure
}

// ClientHandshake implements credentials.TransportCredentials.
func (p *plaintext) ClientHandshake(ctx context.Context, authority string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	conn, info, err := p.TransportCredentials.ClientHandshake(ctx, authority, raw)
	if err != nil {
		return nil, nil, err
	}
	return newUnconfirmed(conn, func(answer []byte, _ error) error {
		if !bytes.HasPrefix(answer, []byte("HTTP/1")) || !bytes.Contains(answer, []byte(phrase.HTTPS)) {
			return p.note(nil)
		}
		return p.note(&HandshakeError{raw.RemoteAddr().String(), "the server wants TLS: give ca-path, cert-path and key-path", true})
	}), info, nil
}

// Clone returns credentials that have seen no failure yet.
func (p *plaintext) Clone() credentials.TransportCredentials {
	return &plaintext{p.TransportCredentials.Clone(), new(failure)}
}

// failure is why the newest connection failed.
type failure struct {
	last atomic.Pointer[HandshakeError]
}

func (f *failure) note(e *HandshakeError) error {
	f.last.Store(e)
	if e == nil {
		return nil
	}
	return e
}

func (f *failure) newest() *HandshakeError { return f.last.Load() }

// Failure returns why the newest connection that was made with these credentials failed, nil
// if it did not or the reason is not one of TLS.
func Failure(c credentials.TransportCredentials) *HandshakeError {
	if f, ok := c.(interface{ newest() *HandshakeError }); ok {
		return f.newest()
	}
	return nil
}

// refusalTimeout is how long a failed write waits for the reason.
const refusalTimeout = time.Second

// unconfirmed is a client's connection whose server has to answer yet. With TLS 1.3 a server
// refuses a certificate when the client has ended the handshake and begun to write: the
// reason is in the first answer, while the write may fail with a broken pipe.
type unconfirmed struct {
	net.Conn
	judge func(answer []byte, err error) error // of the first read

	once     sync.Once
	answered atomic.Bool
	done     chan struct{} // closed with the first answer
	refusal  error         // does not change after that
}

func newUnconfirmed(conn net.Conn, judge func([]byte, error) error) *unconfirmed {
	return &unconfirmed{Conn: conn, judge: judge, done: make(chan struct{})}
}

// Read implements net.Conn.
func (a *unconfirmed) Read(p []byte) (int, error) {
	n, err := a.Conn.Read(p)
	if a.answered.Load() {
		return n, err
	}
	a.once.Do(func() {
		a.refusal = a.judge(p[:n], err)
		a.answered.Store(true)
		close(a.done)
	})
	if a.refusal != nil {
		return 0, a.refusal
	}
	return n, err
}

// Write implements net.Conn.
func (a *unconfirmed) Write(p []byte) (int, error) {
	n, err := a.Conn.Write(p)
	if err == nil {
		return n, nil
	}
	select {
	case <-a.done:
		if a.refusal != nil {
			err = a.refusal
		}
	case <-time.After(refusalTimeout):
	}
	return n, err
}
