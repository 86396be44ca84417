package layer

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/seal"
)

// Manifest reads the manifest of one layer. Number 0 is the full backup.
func (c Chain) Manifest(ctx context.Context, number int) (*Manifest, error) {
	return c.manifest(ctx, number)
}

// Tail selects the changes that lead from the keys of one time to those at the end of a later layer.
type Tail struct {
	After uint64    // the earlier time
	First int       // no earlier layer has a change after that time
	Last  *Manifest // the later layer
}

// ReplayTail calls apply with the changes of a tail, in order. A change is valid during the call. It
// returns the field First of a tail that begins at the end of this one.
//
// A layer may have changes after its end, and a later layer may repeat older changes. ReplayTail
// therefore passes over changes only up to the first one that the earlier keys lack. For example, a
// layer that ends at 10 has the put k@15, and the next layer has a reset of k at 12. The tail after 13
// must apply that reset again, or k would come back.
func (c Chain) ReplayTail(ctx context.Context, t Tail, apply func(Change) error) (nextFirst int, _ error) {
	var numbers []int
	for n := t.First; n <= t.Last.Number; n++ {
		numbers = append(numbers, n)
	}

	var files []seal.File
	for m, err := range c.manifests(ctx, numbers) {
		if err == nil && m.Number == t.Last.Number && m.Hash != t.Last.Hash {
			err = c.Damaged(Name(m.Number), "was replaced")
		}
		if err != nil {
			return 0, err
		}
		files = append(files, m.Files...)
	}

	begun, nextFirst := false, t.Last.Number+1
	err := c.eachFile(ctx, files, func(f seal.File, stored []byte, err error) error {
		if err != nil {
			return err
		}

		number, _ := NumberOf(f.Name)
		return c.decode(f, stored, func(change Change) error {
			// A reset may have an earlier time than the deletion that has caused it.
			begun = begun || max(change.Time, change.DeletedAt) > t.After
			switch {
			case change.Time > t.Last.UpTo:
				nextFirst = min(nextFirst, number)
			case begun:
				return apply(change)
			}
			return nil
		})
	})
	return nextFirst, err
}
