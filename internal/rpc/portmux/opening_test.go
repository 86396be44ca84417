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
		request("content-type", "application/grpc", "x-forwarded-for", "10.0.0.9"):     false,
		request("content-type", "application/grpc", "a", strings.Repeat("~", 100<<10)): false,
	} {
		client := sending(http2.ClientPreface + settings + ping + frames + ack + ack)
		known, err := (&Mux{gate: newGate()}).sniff(client)
		require.NoError(t, err)
		assert.Equal(t, rpc, known.rpc, "%.80q", frames)
		assert.Equal(t, settings+ack+pong, client.received.String())

		replayed, err := io.ReadAll(known.conn)
		require.NoError(t, err)
		assert.True(t, string(replayed) == http2.ClientPreface+settings+frames+ack, "%.80q", frames)
	}
}

// settingsOf returns a SETTINGS frame. fields has identifiers and values in turn.
func settingsOf(fields ...uint32) string {
	var all []http2.Setting
	for field := range slices.Chunk(fields, 2) {
		all = append(all, http2.Setting{ID: http2.SettingID(field[0]), Val: field[1]})
	}

	var frame bytes.Buffer
	_ = http2.NewFramer(&frame, nil).WriteSettings(all...)
	return frame.String()
}

func TestSettingsAreAcknowledgedBeforeTheFirstRequest(t *testing.T) {
	for _, suspended := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := &Mux{gate: newGate(), rpc: newSubListener(nil)}
			if suspended {
				m.Suspend()
				time.AfterFunc(time.Second, m.Resume)
			}

			client, server := net.Pipe()
			defer client.Close()
			go func() { _, _ = m.sniff(server) }()
			go func() { _, _ = io.WriteString(client, http2.ClientPreface+settings) }()

			require.NoError(t, client.SetReadDeadline(time.Now().Add(2*time.Second)))
			received := make([]byte, len(settings+ack))
			_, err := io.ReadFull(client, received)
			require.NoError(t, err)
			assert.Equal(t, settings+ack, string(received))
		})
	}
}

func TestEachFrameOfSettingsIsAcknowledgedOnce(t *testing.T) {
	call := request("content-type", "application/grpc")
	client := sending(http2.ClientPreface + settingsOf(3, 10, 4, 20) + ack + ack + settingsOf(3, 30, 6, 40) + call + settings)
	known, err := (&Mux{gate: newGate()}).sniff(client)
	require.NoError(t, err)
	assert.Equal(t, settings+ack+ack, client.received.String())

	replayed, err := io.ReadAll(known.conn)
	require.NoError(t, err)
	assert.Equal(t, http2.ClientPreface+settingsOf(4, 20, 3, 30, 6, 40)+ack+call+settings, string(replayed))

	// The server acknowledges both frames that it has read. A payload may look like a frame.
	client.received.Reset()
	before := settingsOf(4, 1) + "\x00\x00\x09\x00\x00\x00\x00\x00\x01" + ack
	writeInPieces(t, known.conn, before+ack+ping+ack, 1)
	assert.Equal(t, before+ping+ack, client.received.String())
}

func writeInPieces(t *testing.T, to io.Writer, text string, size int) {
	for piece := range slices.Chunk([]byte(text), size) {
		n, err := to.Write(piece)
		require.NoError(t, err)
		require.Len(t, piece, n)
	}
}

func TestBadSettingsAreLeftToTheServer(t *testing.T) {
	for name, frames := range map[string]string{
		"an invalid value":    settingsOf(2, 7),
		"half of a setting":   "\x00\x00\x03\x04\x00\x00\x00\x00\x00abc",
		"after another frame": pong + settings,
		"too many":            settingsOf(slices.Repeat([]uint32{3, 1}, maxSettings+1)...),
	} {
		client := sending(http2.ClientPreface + frames)
		known, err := (&Mux{gate: newGate()}).sniff(client)
		require.NoError(t, err, name)
		assert.False(t, known.rpc, name)
		assert.Equal(t, settings, client.received.String(), name)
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

// summary is what a sequence of frames means to its receiver. A cut frame at the end is left out.
type summary struct {
	settingsFrames, acks int
	pings, pongs         int
	settings             map[string]string // the last value of each identifier
	others               string
}

func summarize(frames string) summary {
	s := summary{settings: map[string]string{}}
	for len(frames) >= frameHeaderBytes {
		h := frameHeader([]byte(frames[:frameHeaderBytes]))
		end := frameHeaderBytes + int(h.Length)
		if end > len(frames) {
			break
		}

		switch {
		case isSettingsAck(h):
			s.acks++
		case h.Type == http2.FrameSettings && !h.Flags.Has(http2.FlagSettingsAck):
			s.settingsFrames++
			for rest := frames[frameHeaderBytes:end]; len(rest) >= settingBytes; rest = rest[settingBytes:] {
				s.settings[rest[:2]] = rest[2:settingBytes]
			}
		case h.Type == http2.FramePing && h.Flags == 0:
			s.pings++
		case h.Type == http2.FramePing:
			s.pongs++
		default:
			s.others += frames[:end]
		}
		frames = frames[end:]
	}
	return s
}

func FuzzOpening(f *testing.F) {
	f.Add(settings+ack+request("content-type", "application/grpc"), uint8(0))
	f.Add(settings+ping+request(":method", "GET")+ack, uint8(4))
	f.Add(settingsOf(3, 1, 4, 2)+ping+settingsOf(3, 5)+ack+request(":method", "GET")+settingsOf(4, 6), uint8(99))
	f.Fuzz(func(t *testing.T, frames string, pieceBytes uint8) {
		client := sending(http2.ClientPreface + frames)
		known, err := (&Mux{gate: newGate()}).sniff(client)
		if err != nil {
			return
		}

		replayed, _ := io.ReadAll(known.conn)
		sent, read := summarize(frames), summarize(string(replayed[len(http2.ClientPreface):]))
		require.Equal(t, sent.others, read.others)
		require.Equal(t, sent.settings, read.settings)
		require.Equal(t, max(sent.acks-1, 0), read.acks)

		// With a server that responds to all that it has read, the client gets each response once.
		responses := settings + strings.Repeat(pong, read.pings) + strings.Repeat(ack, read.settingsFrames)
		writeInPieces(t, known.conn, responses, int(pieceBytes)+1)
		received := summarize(client.received.String())
		require.Equal(t, sent.settingsFrames, received.acks)
		require.Equal(t, sent.pings, received.pongs)
	})
}
