package grpcapi

import (
	"io"
	"net"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
)

type oneConn struct {
	net.Listener
	conn net.Conn
}

func (l oneConn) Accept() (net.Conn, error) { return l.conn, nil }

func TestCallsThroughNetHTTPShareTheLimitOfTheirConnection(t *testing.T) {
	raw, _ := net.Pipe()
	conn, err := concealing{oneConn{conn: raw}}.Accept()
	require.NoError(t, err)

	// Each call begins the next one before it ends.
	begun := 0
	o := &MixedOptions{Stall: time.Minute}
	serve := func() {
		serveCall(httptest.NewRecorder(), httptest.NewRequest("POST", "/service/Method", nil), conn.(*concealed), o)
	}
	o.Handler = func(_ any, stream grpc.ServerStream) error {
		return ServeStranger(stream, func(func(any) error) (any, error) {
			if begun++; begun <= maxStrangerCalls {
				serve()
			}
			return nil, io.EOF
		})
	}
	serve()
	assert.Equal(t, maxStrangerCalls, begun)
}
