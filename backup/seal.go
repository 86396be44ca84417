package backup

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// window is the history of the compression. It bounds the memory of writers and readers.
const window = 1 << 20

// NewKey returns a new secret key for [RestoreOptions].Identities, and its public key for
// [CreateOptions].Recipients. They have the form that the program age uses.
func NewKey() (identity, recipient string, err error) {
	key, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return key.String(), key.Recipient().String(), nil
}

// parseRecipients never repeats a key in an error, because it may be a secret one.
func parseRecipients(keys []string) (all []age.Recipient, err error) {
	for i, key := range keys {
		parsed, err := age.ParseRecipients(strings.NewReader(strings.TrimSpace(key)))
		switch {
		case strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-"):
			return nil, invalid("its public key, which begins with age1", "recipient %d is a secret key, which a backup job should not have", i+1)
		case err != nil:
			return nil, invalid("the public key that flotilla backup keygen prints", "recipient %d is not a public key of age, which begins with age1", i+1)
		}
		all = append(all, parsed...)
	}
	if len(all) > 0 { // some kinds of keys cannot be combined
		if _, err := age.Encrypt(io.Discard, all...); err != nil {
			return nil, invalid("keys of one kind", "%v", err)
		}
	}
	return all, nil
}

func parseIdentities(keys []string) (all []age.Identity, err error) {
	for i, key := range keys {
		parsed, err := age.ParseIdentities(strings.NewReader(strings.ToUpper(strings.TrimSpace(key))))
		if err != nil {
			return nil, invalid("the file that flotilla backup keygen or age-keygen has written",
				"identity %d is not a secret key of age, which begins with AGE-SECRET-KEY-", i+1)
		}
		all = append(all, parsed...)
	}
	return all, nil
}

// sealer compresses and then encrypts one file after another, in the same memory.
type sealer struct {
	recipients []age.Recipient
	stored     bytes.Buffer
	encrypter  io.WriteCloser // nil without recipients
	compressor *zstd.Encoder
}

// begin starts a file. The bytes of the previous one become invalid.
func (s *sealer) begin() (err error) {
	s.stored.Reset()
	var to io.Writer = &s.stored
	if len(s.recipients) > 0 {
		if s.encrypter, err = age.Encrypt(to, s.recipients...); err != nil {
			return err
		}
		to = s.encrypter
	}
	if s.compressor == nil {
		s.compressor, err = zstd.NewWriter(to, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(window),
			zstd.WithEncoderConcurrency(1), zstd.WithEncoderCRC(false))
		return err
	}
	s.compressor.Reset(to)
	return nil
}

func (s *sealer) Write(p []byte) (int, error) { return s.compressor.Write(p) }

// end returns the bytes to store.
func (s *sealer) end() ([]byte, error) {
	err := s.compressor.Close()
	if s.encrypter != nil {
		err = errors.Join(err, s.encrypter.Close())
	}
	return s.stored.Bytes(), err
}

// unseal reverses a sealer. Without identities, it expects a file that is not encrypted.
func unseal(stored []byte, identities []age.Identity) (_ io.ReadCloser, err error) {
	var from io.Reader = bytes.NewReader(stored)
	if len(identities) > 0 {
		if from, err = age.Decrypt(from, identities...); err != nil {
			return nil, err
		}
	}
	decoder, err := zstd.NewReader(from, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(window))
	if err != nil {
		return nil, err
	}
	return decoder.IOReadCloser(), nil
}
