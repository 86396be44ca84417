// Package redact wraps users' keys and values on their way to a log or an error. They print a length
// and a fingerprint, unless the operator has asked for more.
package redact

import (
	"fmt"
	"hash/maphash"
	"log/slog"
	"sync/atomic"
)

// Key is a user's key on its way to a log line or a text.
type Key []byte

// Value is a user's value on its way to a log line or a text.
type Value []byte

// LogValue implements slog.LogValuer.
func (k Key) LogValue() slog.Value { return slog.StringValue(redact(k)) }

// LogValue implements slog.LogValuer.
func (v Value) LogValue() slog.Value { return slog.StringValue(redact(v)) }

// Format implements fmt.Formatter, for every verb.
func (k Key) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redact(k))) }

// Format implements fmt.Formatter, for every verb.
func (v Value) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte(redact(v))) }

// MarshalText keeps keys out of JSON as well.
func (k Key) MarshalText() ([]byte, error) { return []byte(redact(k)), nil }

// MarshalText keeps values out of JSON as well.
func (v Value) MarshalText() ([]byte, error) { return []byte(redact(v)), nil }

// shown and fingerprints are of the whole process because a Formatter has no
// other way to learn them.
var (
	shown        atomic.Bool
	fingerprints = maphash.MakeSeed()
)

// ShowUserData switches redaction off (or on again) for the whole process.
func ShowUserData(show bool) { shown.Store(show) }

// redact gives a text by which equal bytes can be recognised within one process
// and no other process can guess them.
func redact(b []byte) string {
	if shown.Load() {
		return fmt.Sprintf("%x", b)
	}
	if len(b) == 0 {
		return "0B"
	}
	return fmt.Sprintf("%dB#%08x", len(b), uint32(maphash.Bytes(fingerprints, b)))
}
