package tuple

import (
	"fmt"
	"math/bits"
	"reflect"
	"slices"
)

// The type codes. Those of the other integers are up to maxIntBytes away from zeroCode.
const (
	bytesCode   = 0x01
	stringCode  = 0x02
	zeroCode    = 0x14
	maxIntBytes = 8
)

// escape follows a zero byte inside an element. No type code has this value.
const escape = 0xff

// Pack returns the key of a tuple. An element is a string, a byte slice or an integer, or has one of
// those as its underlying type. Any other type is a mistake in the program, and Pack panics.
//
// A string should be UTF-8, because other languages cannot unpack it otherwise.
func Pack(elements ...any) []byte {
	key := make([]byte, 0, 16*len(elements))
	for i, element := range elements {
		switch v := reflect.ValueOf(element); {
		case v.Kind() == reflect.String:
			key = appendEscaped(key, stringCode, v.String())
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
			key = appendEscaped(key, bytesCode, v.Bytes())
		case v.CanUint():
			key = appendInt(key, v.Uint(), false)
		case v.CanInt() && v.Int() >= 0:
			key = appendInt(key, uint64(v.Int()), false)
		case v.CanInt():
			key = appendInt(key, -uint64(v.Int()), true)
		default:
			panic(fmt.Sprintf("tuple: element %d has the type %T: use a string, a byte slice or an integer", i, element))
		}
	}
	return slices.Clip(key) // so that two keys that are appended to this one share no memory
}

// Bounds returns the range [from, to) of all longer tuples that begin with the elements.
//
// The packed elements are no substitute as a prefix: the key of ("a") is also a prefix of the key of
// ("a\x00b").
func Bounds(elements ...any) (from, to []byte) {
	key := Pack(elements...)
	return append(key, 0), append(key, escape)
}

func appendEscaped[T string | []byte](key []byte, code byte, contents T) []byte {
	key = append(key, code)
	for i := range len(contents) {
		key = append(key, contents[i])
		if contents[i] == 0 {
			key = append(key, escape)
		}
	}
	return append(key, 0)
}

func appendInt(key []byte, magnitude uint64, negative bool) []byte {
	n := (bits.Len64(magnitude) + 7) / 8
	code := zeroCode + n
	if negative {
		code, magnitude = zeroCode-n, ^magnitude
	}

	key = append(key, byte(code))
	for i := n - 1; i >= 0; i-- {
		key = append(key, byte(magnitude>>(8*i)))
	}
	return key
}
