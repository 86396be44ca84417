package overlay

import (
	"bytes"
	"cmp"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"iter"
	"os"
	"sort"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// entry is the last change of a key.
type entry struct {
	key, value []byte
	deadline   int64
	deleted    bool
	resets     int // how many resets came before it
}

// run is a temporary file of entries with ascending keys. Reads may be concurrent.
type run struct {
	file   *os.File
	named  bool
	cipher cipher.AEAD
	blocks []block
	level  int // how often its entries were merged
}

type block struct {
	first, last  []byte
	offset, size int64
}

func writeRun(dir string, blockBytes int, entries iter.Seq2[entry, error]) (*run, error) {
	key := make([]byte, 32)
	_, _ = rand.Read(key) // it never fails
	encryption, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	r := new(run)
	if r.cipher, err = cipher.NewGCMWithRandomNonce(encryption); err != nil {
		return nil, err
	}
	if r.file, err = os.CreateTemp(dir, "sort-"); err != nil {
		return nil, diskError{err}
	}
	r.named = os.Remove(r.file.Name()) != nil
	if err := r.fill(blockBytes, entries); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *run) fill(blockBytes int, entries iter.Seq2[entry, error]) error {
	var b block
	var plain, sealed []byte
	flush := func() error {
		if len(plain) == 0 {
			return nil
		}
		sealed = r.cipher.Seal(sealed[:0], nil, plain, nil)
		if _, err := r.file.Write(sealed); err != nil {
			return diskError{err}
		}
		b.last, b.size = bytes.Clone(b.last), int64(len(sealed))
		r.blocks, b, plain = append(r.blocks, b), block{offset: b.offset + b.size}, plain[:0]
		return nil
	}
	for e, err := range entries {
		if err == nil && len(plain) >= blockBytes {
			err = flush()
		}
		if err != nil {
			return err
		}
		if len(plain) == 0 {
			b.first = bytes.Clone(e.key)
		}
		plain, b.last = e.appendTo(plain), e.key
	}
	return flush()
}

func (e entry) appendTo(b []byte) []byte {
	tag := e.resets << 1
	if e.deleted {
		tag |= 1
	}
	for _, n := range [...]int64{int64(tag), int64(len(e.key)), int64(len(e.value)), e.deadline} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return append(append(b, e.key...), e.value...)
}

// cutEntry trusts its input, which the cipher has authenticated.
func cutEntry(b []byte) (_ entry, rest []byte) {
	var numbers [4]int64
	for i := range numbers {
		n, size := binary.Uvarint(b)
		numbers[i], b = int64(n), b[size:]
	}
	tag, keyEnd, end := numbers[0], numbers[1], numbers[1]+numbers[2]
	return entry{b[:keyEnd:keyEnd], b[keyEnd:end:end], numbers[3], tag&1 == 1, int(tag >> 1)}, b[end:]
}

func (r *run) blocksIn(keys keyspace.Range) []block {
	rest := r.blocks[sort.Search(len(r.blocks), func(i int) bool { return bytes.Compare(r.blocks[i].last, keys.Start) >= 0 }):]
	return rest[:sort.Search(len(rest), func(i int) bool { return !below(rest[i].first, keys.End) })]
}

// entries returns those of a range, which the caller may keep. An error is the last element.
func (r *run) entries(ctx context.Context, keys keyspace.Range) iter.Seq2[entry, error] {
	return func(yield func(entry, error) bool) {
		for _, b := range r.blocksIn(keys) {
			plain, err := r.read(b)
			if err := cmp.Or(err, ctx.Err()); err != nil {
				yield(entry{}, err)
				return
			}
			for len(plain) > 0 {
				var e entry
				if e, plain = cutEntry(plain); keys.Contains(e.key) && !yield(e, nil) {
					return
				}
			}
		}
	}
}

func (r *run) read(b block) ([]byte, error) {
	data := make([]byte, b.size)
	_, err := r.file.ReadAt(data, b.offset)
	if err == nil {
		data, err = r.cipher.Open(data[:0], nil, data, nil)
	}
	if err != nil {
		return nil, diskError{err}
	}
	return data, nil
}

func (r *run) close() {
	_ = r.file.Close() // nothing in it is needed any more
	if r.named {
		_ = os.Remove(r.file.Name()) // nobody can decrypt a file that remains
	}
}

type diskError struct{ cause error }

func (e diskError) Error() string {
	return "cannot sort the changes in a temporary file: " + e.cause.Error()
}
func (e diskError) Unwrap() error { return e.cause }
func (e diskError) Advice() string {
	return "--state-dir on a disk with room for twice the changed keys and values"
}
