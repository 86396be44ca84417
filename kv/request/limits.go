package request

import (
	"fmt"
	"math"
)

// Limits bounds the size of requests. All stores of a cluster must use the same limits, or
// a change of leader could make a valid request fail.
type Limits struct {
	KeyBytes    int    // of one key
	ValueBytes  int    // of one value
	BatchBytes  int    // keys and values of one write: it must fit one log entry
	WriteKeys   int    // keys of one write: it must fit one log entry
	BatchKeys   int    // ranges of one scan; keys of one batch get, unless they fit BatchBytes
	ScanLimit   uint32 // rows of one scan
	AnswerBytes int    // keys and values of one answer: it must fit one message
}

// DefaultLimits returns the limits that the README and the protocol promise.
func DefaultLimits() Limits {
	return Limits{
		KeyBytes:    8 << 10,
		ValueBytes:  6 << 20,
		BatchBytes:  7 << 20,
		WriteKeys:   30_000, // an engine takes 32 Ki operations at once
		BatchKeys:   1 << 16,
		ScanLimit:   math.MaxUint32, // AnswerBytes limits the result
		AnswerBytes: 48 << 20,
	}
}

// Invalid is the error of a request that can never succeed as it is.
type Invalid struct{ What string }

func (e *Invalid) Error() string { return "invalid request: " + e.What }

// Invalidf returns an Invalid error. Keys and values do not belong in its text.
func Invalidf(format string, args ...any) error {
	return &Invalid{What: fmt.Sprintf(format, args...)}
}

// CheckKey returns an error if key is empty or too long.
func (l Limits) CheckKey(key []byte) error {
	if len(key) == 0 {
		return Invalidf("key is empty")
	}
	if len(key) > l.KeyBytes {
		return Invalidf("key of %d bytes is longer than %d", len(key), l.KeyBytes)
	}
	return nil
}

// listedKeyBytes is what a key takes in a message besides its own bytes.
const listedKeyBytes = 2

// CheckKeys checks the keys of a batch that reads. It accepts more than BatchKeys keys if they
// fit BatchBytes, because client-rust sends all keys of a region at once.
func (l Limits) CheckKeys(keys [][]byte) error {
	bytes := 0
	for _, k := range keys {
		if err := l.CheckKey(k); err != nil {
			return err
		}
		bytes += len(k) + listedKeyBytes
	}
	if len(keys) > l.BatchKeys && bytes > l.BatchBytes {
		return Invalidf("batch of %d keys and %d bytes is larger than both %d keys and %d bytes", len(keys), bytes, l.BatchKeys, l.BatchBytes)
	}
	return nil
}

// CheckValue returns an error if value is too long. An empty value is a value.
func (l Limits) CheckValue(value []byte) error {
	if len(value) > l.ValueBytes {
		return Invalidf("value of %d bytes is longer than %d", len(value), l.ValueBytes)
	}
	return nil
}

// CheckWrite checks the size of a write: its number of keys, and the bytes of its keys
// and values.
func (l Limits) CheckWrite(keys, bytes int) error {
	if keys > l.WriteKeys {
		return Invalidf("write of %d keys is larger than %d", keys, l.WriteKeys)
	}
	if bytes > l.BatchBytes {
		return Invalidf("batch of %d bytes is larger than %d", bytes, l.BatchBytes)
	}
	return nil
}

// CheckScan returns an error if a scan asks for too many rows.
func (l Limits) CheckScan(rows uint32) error {
	if rows > l.ScanLimit {
		return Invalidf("scan limit %d is larger than %d", rows, l.ScanLimit)
	}
	return nil
}
