package tuple

import (
	"errors"
	"fmt"
	"math"
)

var errTruncated = errors.New("is cut off")

// Unpack returns the elements of a key from [Pack]. Each is a string, a []byte or an int64, except
// that an integer above the range of int64 is a uint64. It returns an error for any other key.
func Unpack(key []byte) ([]any, error) {
	var elements []any
	for rest := key; len(rest) > 0; {
		element, after, err := next(rest)
		if err != nil {
			return nil, fmt.Errorf("tuple: the key is no tuple: the element at byte %d %w", len(key)-len(rest), err)
		}
		elements, rest = append(elements, element), after
	}
	return elements, nil
}

// next decodes the first element of data.
func next(data []byte) (element any, rest []byte, err error) {
	switch code := int(data[0]); {
	case code == bytesCode:
		return unescape(data[1:])
	case code == stringCode:
		contents, rest, err := unescape(data[1:])
		return string(contents), rest, err
	case zeroCode-maxIntBytes <= code && code < zeroCode:
		return nextInt(data[1:], zeroCode-code, true)
	case zeroCode <= code && code <= zeroCode+maxIntBytes:
		return nextInt(data[1:], code-zeroCode, false)
	}
	return nil, nil, errors.New("is not a string, bytes or an integer")
}

func unescape(data []byte) (contents, rest []byte, err error) {
	contents = []byte{}
	for i := 0; i < len(data); i++ {
		b := data[i]
		if b == 0 {
			if i+1 == len(data) || data[i+1] != escape {
				return contents, data[i+1:], nil
			}
			i++
		}
		contents = append(contents, b)
	}
	return nil, nil, errTruncated
}

// nextInt decodes an integer of n bytes.
func nextInt(data []byte, n int, negative bool) (element any, rest []byte, err error) {
	if len(data) < n {
		return nil, nil, errTruncated
	}

	var magnitude uint64
	for _, b := range data[:n] {
		if negative {
			b = ^b
		}
		magnitude = magnitude<<8 | uint64(b)
		if magnitude == 0 { // such a key would sort in the wrong place
			return nil, nil, errors.New("is an integer with a leading zero")
		}
	}

	switch {
	case negative && magnitude > -math.MinInt64:
		return nil, nil, errors.New("is an integer below the range of int64")
	case negative:
		return int64(-magnitude), data[n:], nil
	case magnitude > math.MaxInt64:
		return magnitude, data[n:], nil
	}
	return int64(magnitude), data[n:], nil
}
