package layer

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/seal"
)

// Most files of a chain are small, so many are read at once, up to seal.MaxFileBytes in all.
const filesAtOnce = 32

// Chain reads the layers of one full backup.
type Chain struct {
	Folder
	Origin     *Manifest      // number 0
	Identities []age.Identity // empty unless the files are encrypted
}

func (c Chain) manifest(ctx context.Context, number int) (*Manifest, error) {
	if number == 0 {
		return c.Origin, nil
	}
	data, err := c.Get(ctx, Name(number), seal.MaxFileBytes)
	if err != nil {
		return nil, err
	}
	m, err := decodeManifest(data)
	switch {
	case err != nil:
		return nil, c.Damaged(Name(number), "%v", err)
	case m.Chain != c.Origin.Chain || m.Number != number:
		return nil, c.Damaged(Name(number), "belongs to another chain, or has another number")
	}
	return m, nil
}

// manifests returns the manifests with some ascending numbers, or an error in place of each. It
// compares each with its predecessor, if it has read that.
func (c Chain) manifests(ctx context.Context, numbers []int) iter.Seq2[*Manifest, error] {
	return func(yield func(*Manifest, error) bool) {
		last := c.Origin
		for batch := range slices.Chunk(numbers, filesAtOnce) {
			for m, err := range atOnce(ctx, batch, c.manifest) {
				if err == nil && m.Number == last.Number+1 && (m.Previous != last.Hash || m.After != last.UpTo) {
					m, err = nil, c.Damaged(Name(m.Number), "does not continue %s", Name(last.Number))
				}
				if !yield(m, err) {
					return
				}
				last = cmp.Or(m, last)
			}
		}
	}
}

// atOnce reads all items concurrently, and returns the results in their order.
func atOnce[T, R any](ctx context.Context, items []T, read func(context.Context, T) (R, error)) iter.Seq2[R, error] {
	return func(yield func(R, error) bool) {
		results, errs := make([]R, len(items)), make([]error, len(items))
		var group sync.WaitGroup
		for i, item := range items {
			group.Go(func() { results[i], errs[i] = read(ctx, item) })
		}
		group.Wait()
		for i := range items {
			if !yield(results[i], errs[i]) {
				return
			}
		}
	}
}

// Path is what a restore at one time needs of a chain.
type Path struct {
	Previous, Last *Manifest   // the time is in (Previous.UpTo, Last.UpTo]
	Files          []seal.File // of the changes, in order
	Bytes          uint64      // of their keys and values
}

// PathTo reads the manifests up to a time after the full backup's, which one of the first n layers has.
func (c Chain) PathTo(ctx context.Context, at uint64, n int) (Path, error) {
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = i + 1
	}
	p := Path{Last: c.Origin}
	for m, err := range c.manifests(ctx, numbers) {
		if err != nil {
			return Path{}, err
		}
		if p = (Path{p.Last, m, append(p.Files, m.Files...), p.Bytes + m.Bytes}); m.UpTo >= at {
			return p, nil
		}
	}
	return Path{}, c.Damaged(Name(n+1), "is missing")
}

// eachFile reads files ahead, and calls visit with the bytes or the error of each, until that fails.
func (c Chain) eachFile(ctx context.Context, files []seal.File, visit func(seal.File, []byte, error) error) error {
	for len(files) > 0 {
		n := 1
		for size := files[0].Size; n < min(len(files), filesAtOnce) && size+files[n].Size <= seal.MaxFileBytes; n++ {
			size += files[n].Size
		}
		for stored, err := range atOnce(ctx, files[:n], c.Read) {
			if err := visit(files[0], stored, err); err != nil {
				return err
			}
			files = files[1:]
		}
	}
	return nil
}

// Replay calls apply with the changes that lead to a time, in order. A change is valid during the call.
func (c Chain) Replay(ctx context.Context, p Path, at uint64, apply func(Change) error) error {
	return c.eachFile(ctx, p.Files, func(f seal.File, stored []byte, err error) error {
		if err != nil {
			return err
		}
		return c.decode(f, stored, func(change Change) error {
			if change.Time > at {
				return nil
			}
			return apply(change)
		})
	})
}

func (c Chain) decode(f seal.File, stored []byte, visit func(Change) error) error {
	plain, err := seal.Open(stored, c.Identities)
	if err != nil {
		return c.Damaged(f.Name, "cannot be decrypted")
	}
	defer plain.Close()
	for change, err := range decodeChanges(plain) {
		if err != nil {
			return c.Damaged(f.Name, "has malformed changes")
		}
		if err := visit(change); err != nil {
			return err
		}
	}
	return nil
}
