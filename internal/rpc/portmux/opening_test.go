package portmux

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	settings = "\x00\x00\x00\x04\x00\x00\x00\x00\x00"
	ack      = "\x00\x00\x00\x04\x01\x00\x00\x00\x00"
	ping     = "\x00\x00\x08\x06\x00\x00\x00\x00\x0012345678"
	pong     = "\x00\x00\x08\x06\x01\x00\x00\x00\x0012345678"
)

// request returns a HEADERS frame and a CONTINUATION. fields has names and values in turn.
func request(fields ...string) string {
	var block, frames bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for field := range slices.Chunk(fields, 2) {
		_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}

	w := http2.NewFramer(&frames, nil)
	_ = w.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Next(1), PadLength: 3})
	_ = w.WriteContinuation(1, true, block.Bytes())
	return frames.String()
}

// scripted is a client that sends a text byte by byte.
type scripted struct {
	net.Conn
	text     io.Reader
	received bytes.Buffer
}

func sending(text string) *scripted {
	return &scripted{text: iotest.OneByteReader(strings.NewReader(text))}
}

func (c *scripted) Read(p []byte) (int, error)     { return c.text.Read(p) }
func (c *scripted) Write(p []byte) (int, error)    { return c.received.Write(p) }
func (*scripted) SetDeadline(time.Time) error      { return nil }
func (*scripted) SetReadDeadline(time.Time) error  { return nil }
func (*scripted) SetWriteDeadline(time.Time) error { return nil }

func TestTheFirstRequestDecides(t *testing.T) {
	for frames, rpc := range map[string]bool{
		request("content-type", "application/grpc"):                                    true,
		request("content-type", "application/grpc+proto"):                              true,
		request("content-type", "application/grpc-web"):                                false,
		request("content-type", "application/json"):                                    false,
		request(":method", "GET"):                                                      false,
		request("content-type", "application/grpc", "x-forwarded-proto", "https"):      false,
		request("content-type", "application/grpc", "a", strings.Repeat("~", 100<<10)): false,
	} {
		client := sending(http2.ClientPreface + settings + ping + frames + ack + ack)
		known, err := (&Mux{gate: newGate()}).sniff(client)
		require.NoError(t, err)
		assert.Equal(t, rpc, known.rpc, "%.80q", frames)
		assert.Equal(t, settings+pong, client.received.String())

		replayed, err := io.ReadAll(known.conn)
		require.NoError(t, err)
		assert.True(t, string(replayed) == http2.ClientPreface+settings+frames+ack, "%.80q", frames)
	}
}

func TestASilentClientIsOneOfGRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &Mux{gate: newGate(), rpc: newSubListener(nil)}
		connect := func() (sniffed, error) {
			client, server := net.Pipe()
			t.Cleanup(func() { _ = client.Close() })
			go func() { _, _ = io.WriteString(client, http2.ClientPreface+settings) }()
			go func() { _, _ = io.Copy(io.Discard, client) }()
			return m.sniff(server)
		}

		m.Suspend()
		_, err := connect()
		require.Equal(t, errSuspended, err)

		time.AfterFunc(holdTime/2, m.Resume)
		known, err := connect()
		require.NoError(t, err)
		assert.True(t, known.rpc)

		require.NoError(t, known.conn.Close())
		assert.Empty(t, m.gate.passed)
	})
}

func TestAClientThatIsNotAdmittedGetsNoPreface(t *testing.T) {
	m := &Mux{gate: newGate(), rpc: newSubListener(nil)}
	m.SetAdmission(func(net.Conn) bool { return false })

	for contentType, rpc := range map[string]bool{"application/grpc": true, "application/json": false} {
		client := sending(http2.ClientPreface + settings + request("content-type", contentType))
		known, err := m.sniff(client)
		require.NoError(t, err)
		assert.Equal(t, rpc, known.rpc)
		assert.Empty(t, client.received.String())
	}
}

func FuzzOpening(f *testing.F) {
	f.Add(settings + ack + request("content-type", "application/grpc"))
	f.Add(settings + ping + request(":method", "GET") + ack)
	f.Fuzz(func(t *testing.T, frames string) {
		client := sending(http2.ClientPreface + frames)
		known, err := (&Mux{gate: newGate()}).sniff(client)
		if err != nil {
			return
		}

		// Only the pings that were answered, and one acknowledgement or a cut header, may be missing.
		replayed, _ := io.ReadAll(known.conn)
		missing := len(http2.ClientPreface+frames) - len(replayed) - (client.received.Len() - len(settings))
		require.True(t, 0 <= missing && missing <= len(ack), "%d bytes are missing", missing)
	})
}
