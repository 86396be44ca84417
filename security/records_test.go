package security

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// socket counts the calls that would be system calls.
type socket struct {
	net.Conn
	data  bytes.Buffer
	calls int
}

func (s *socket) Write(p []byte) (int, error) { s.calls++; return s.data.Write(p) }
func (s *socket) Read(p []byte) (int, error)  { s.calls++; return s.data.Read(p) }

// writeRecords passes data down as crypto/tls does, with some more bytes in each record.
func writeRecords(t *testing.T, to *records, data []byte, recordSize int) (sent []byte) {
	to.expect(len(data))
	for content := range slices.Chunk(data, recordSize) {
		record := slices.Concat([]byte("head:"), content, []byte("authentication tag"))
		n, err := to.Write(record)
		require.NoError(t, err)
		require.Len(t, record, n)
		sent = append(sent, record...)
	}
	return sent
}

func TestRecordsAreSentByTheEndOfTheirWrite(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	below := new(socket)
	r := &records{Conn: below}

	for range 300 {
		data := make([]byte, 1+random.IntN(1<<random.IntN(19)))
		_, _ = rand.NewChaCha8([32]byte{}).Read(data)
		sent := writeRecords(t, r, data, []int{1200, recordBytes}[random.IntN(2)])
		require.True(t, bytes.Equal(sent, below.data.Bytes()))
		require.Nil(t, r.out)

		received, err := io.ReadAll(r)
		require.NoError(t, err)
		require.True(t, bytes.Equal(sent, received))
		require.Nil(t, r.in)
	}
}

func TestRecordsShareSystemCalls(t *testing.T) {
	const count = 64
	below := new(socket)
	r := &records{Conn: below}

	writeRecords(t, r, make([]byte, count*recordBytes), recordBytes)
	require.LessOrEqual(t, below.calls, count/4)

	below.calls = 0
	for range count {
		_, err := io.ReadFull(r, make([]byte, recordBytes))
		require.NoError(t, err)
	}
	require.LessOrEqual(t, below.calls, count/4)
}
