package portmux

import (
	"bytes"
	"encoding/binary"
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
	settingBytes     = 6 // an identifier of two bytes, and a value
	// headerTableBytes is HTTP/2's default, which holds until a server announces another size.
	headerTableBytes = 4096

	// maxOpeningBytes limits what is read up to the end of the first request's headers.
	maxOpeningBytes = 32 << 10
	// maxSettings limits the settings before the first request. net/http allows as many in a frame.
	maxSettings = 100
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

	acknowledged bool // the port has acknowledged the client's settings, the first frame in kept
	settings     int  // how many the client has sent; an empty frame counts as one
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

	// Frames that were read before the greeting are looked at again, because they may need a response.
	o.greeted, o.next, o.headers = true, len(http2.ClientPreface), 0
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
		case o.headers == 0 && o.greeted && h.Type == http2.FrameSettings && !h.Flags.Has(http2.FlagSettingsAck):
			if err := o.acknowledge(end); err != nil {
				return nil, err
			}
		default:
			o.next = end
		}
	}
}

// acknowledge responds to the settings that end at end. A client may close a connection on which
// that takes long (RFC 9113, section 6.5.3). The settings count as applied, because the server
// reads them before any request.
//
// Later settings are merged into the first frame, so that the server owes exactly one
// acknowledgement. net/http may send only one for several frames that arrive together.
func (o *opening) acknowledge(end int) error {
	const first = len(http2.ClientPreface)
	frame := o.kept[o.next:end]
	outOfPlace := !o.acknowledged && o.next != first // a client must begin with its settings
	if outOfPlace || !validSettings(frame) {
		return errUnusual
	}

	// The limit keeps the work of merging small.
	o.settings += max((len(frame)-frameHeaderBytes)/settingBytes, 1)
	if o.settings > maxSettings {
		return errUnusual
	}
	if err := http2.NewFramer(o.conn, nil).WriteSettingsAck(); err != nil {
		return err
	}

	if !o.acknowledged {
		o.acknowledged, o.next = true, end
		return nil
	}

	firstEnd := first + frameHeaderBytes + int(frameHeader(o.kept[first:]).Length)
	merged := mergeSettings(o.kept[first:firstEnd], frame)
	o.kept = slices.Concat(o.kept[:first], merged, o.kept[firstEnd:o.next], o.kept[end:])
	o.next += first + len(merged) - firstEnd
	return nil
}

func validSettings(frame []byte) bool {
	parsed, err := http2.NewFramer(io.Discard, bytes.NewReader(frame)).ReadFrame()
	settings, is := parsed.(*http2.SettingsFrame)
	return err == nil && is && settings.ForeachSetting(http2.Setting.Valid) == nil
}

// mergeSettings returns a frame with the effect of two valid ones. It names no setting twice, which
// net/http would reject.
func mergeSettings(earlier, later []byte) []byte {
	var all []http2.Setting
	for raw := range slices.Chunk(slices.Concat(earlier[frameHeaderBytes:], later[frameHeaderBytes:]), settingBytes) {
		s := http2.Setting{ID: http2.SettingID(binary.BigEndian.Uint16(raw)), Val: binary.BigEndian.Uint32(raw[2:])}
		all = slices.DeleteFunc(all, func(old http2.Setting) bool { return old.ID == s.ID })
		all = append(all, s)
	}

	var frame bytes.Buffer
	_ = http2.NewFramer(&frame, nil).WriteSettings(all...) // a buffer does not fail
	return frame.Bytes()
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
	var again net.Conn = &rewound{Conn: o.conn, head: o.kept}
	if o.greeted {
		again = &withoutClientAck{Conn: again, passing: len(http2.ClientPreface)}
	}
	if o.acknowledged {
		again = &withoutServerAck{Conn: again}
	}
	return again
}
