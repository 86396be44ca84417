package packed

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"slices"
	"unsafe"
)

const wordBytes = unsafe.Sizeof(uintptr(0))

// Value is a packed T.
type Value[T any] struct {
	pointers []unsafe.Pointer // the pointers that are not nil; the garbage collector sees them here
	words    []byte           // for each word that is not zero: its number, and unless it is a pointer, its value
}

// Packer packs values of one struct type. It is immutable.
type Packer[T any] struct{ isPointer []bool } // by word

// For returns the Packer of T, which must contain a pointer.
func For[T any]() Packer[T] {
	t := reflect.TypeFor[T]()
	p := Packer[T]{make([]bool, t.Size()/wordBytes)}
	if p.mark(t, 0); !slices.Contains(p.isPointer, true) {
		panic("packed: " + t.String() + " may not consist of whole words")
	}
	return p
}

// mark records the pointers in a value of type t at an offset.
func (p Packer[T]) mark(t reflect.Type, offset uintptr) {
	switch t.Kind() {
	case reflect.Struct:
		for field := range t.Fields() {
			p.mark(field.Type, offset+field.Offset)
		}
	case reflect.Array:
		for i := range uintptr(t.Len()) {
			p.mark(t.Elem(), offset+i*t.Elem().Size())
		}
	case reflect.Interface:
		p.isPointer[offset/wordBytes], p.isPointer[offset/wordBytes+1] = true, true
	case reflect.Pointer, reflect.UnsafePointer, reflect.Map, reflect.Chan, reflect.Func, reflect.Slice, reflect.String:
		p.isPointer[offset/wordBytes] = true
	default:
	}
}

// Pack returns a packed copy of v.
func (p Packer[T]) Pack(v *T) Value[T] {
	pointers, words := make([]unsafe.Pointer, 0, 64), make([]byte, 0, 512)
	for i, isPointer := range p.isPointer {
		at := unsafe.Add(unsafe.Pointer(v), uintptr(i)*wordBytes)
		switch word := *(*uintptr)(at); {
		case word == 0:
		case isPointer:
			words, pointers = binary.AppendUvarint(words, uint64(i)), append(pointers, *(*unsafe.Pointer)(at))
		default:
			words = binary.AppendUvarint(binary.AppendUvarint(words, uint64(i)), uint64(word))
		}
	}
	return Value[T]{slices.Clone(pointers), bytes.Clone(words)}
}

// Unpack returns a new T that equals the packed one.
func (p Packer[T]) Unpack(packed Value[T]) *T {
	v, pointers, words := new(T), packed.pointers, packed.words
	next := func() uint64 {
		n, size := binary.Uvarint(words)
		words = words[size:]
		return n
	}
	for len(words) > 0 {
		i := next()
		if at := unsafe.Add(unsafe.Pointer(v), uintptr(i)*wordBytes); p.isPointer[i] {
			*(*unsafe.Pointer)(at), pointers = pointers[0], pointers[1:]
		} else {
			*(*uintptr)(at) = uintptr(next())
		}
	}
	return v
}
