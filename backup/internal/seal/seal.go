package seal

import (
	"bytes"
	"errors"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// Window is the history of the compression. It bounds the memory of writers and readers.
const Window = 1 << 20

// Sealer compresses and then encrypts one file after another, in the same memory.
type Sealer struct {
	Recipients []age.Recipient
	Stored     bytes.Buffer
	encrypter  io.WriteCloser // nil without recipients
	compressor *zstd.Encoder
}

// Begin starts a file. The bytes of the previous one become invalid.
func (s *Sealer) Begin() (err error) {
	s.Stored.Reset()
	var to io.Writer = &s.Stored
	if len(s.Recipients) > 0 {
		if s.encrypter, err = age.Encrypt(to, s.Recipients...); err != nil {
			return err
		}
		to = s.encrypter
	}
	if s.compressor == nil {
		s.compressor, err = zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(Window),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
		return err
	}
	s.compressor.Reset(to)
	return nil
}

func (s *Sealer) Write(p []byte) (int, error) { return s.compressor.Write(p) }

// End returns the bytes to store.
func (s *Sealer) End() ([]byte, error) {
	err := s.compressor.Close()
	if s.encrypter != nil {
		err = errors.Join(err, s.encrypter.Close())
	}
	return s.Stored.Bytes(), err
}

// Open reverses a sealer. Without identities, it expects a file that is not encrypted.
func Open(stored []byte, identities []age.Identity) (_ io.ReadCloser, err error) {
	var from io.Reader = bytes.NewReader(stored)
	if len(identities) > 0 {
		if from, err = age.Decrypt(from, identities...); err != nil {
			return nil, err
		}
	}
	decoder, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(Window))
	if err != nil {
		return nil, err
	}
	return decoder.IOReadCloser(), nil
}

// Seal returns the bytes to store for a whole file.
func (s *Sealer) Seal(plain []byte) ([]byte, error) {
	if err := s.Begin(); err != nil {
		return nil, err
	}
	if _, err := s.Write(plain); err != nil {
		return nil, err
	}
	return s.End()
}

// ReadAll returns the content of a stored file, but at most MaxFileBytes of it.
func ReadAll(stored []byte, identities []age.Identity) ([]byte, error) {
	plain, err := Open(stored, identities)
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	return io.ReadAll(io.LimitReader(plain, MaxFileBytes))
}
