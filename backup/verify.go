package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/seal"
)

// VerifyOptions configure Verify.
type VerifyOptions struct {
	Options

	// ID selects one backup, and may be [Latest]. If it is empty, all are checked but the incomplete.
	ID string

	// Identities are secret keys of age. Without them, only the checksums of encrypted files are compared.
	Identities []string
}

// Verified is the result for one backup.
type Verified struct {
	Info
	Layers  int
	Decoded bool    // the rows were read too, not only the files' checksums
	Faults  []error // each names a file, or matches ErrWrongKey; empty if the backup is intact

	Restorable []Period // as in Entry, so it ignores the faults that a listing does not show
}

// Verify reads every file of the backups at a URL, and checks that each layer continues the previous
// one. If some have faults, it returns all results, and an error that wraps the first fault.
func Verify(ctx context.Context, url string, o VerifyOptions) (results []Verified, err error) {
	identities, err := seal.ParseIdentities(o.Identities)
	if err != nil {
		return nil, err
	}
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	entries, err := o.selected(ctx, b)
	if err != nil {
		return nil, err
	}
	begun := Progress{Step: "verifying"}
	for _, e := range entries {
		begun.TotalBytes += e.StoredBytes + e.LayerBytes
	}
	v := verifier{o.Options, identities, o.meter(begun)}
	var faults []error
	for _, e := range entries {
		o.noteUnfinished(e)
		result := v.verifyEntry(ctx, b, e)
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		results, faults = append(results, result), append(faults, result.Faults...)
	}
	return results, firstOf(faults)
}

// firstOf returns an error that wraps the first fault and counts the others, or nil.
func firstOf(faults []error) error {
	switch len(faults) {
	case 0:
		return nil
	case 1:
		return faults[0]
	}
	return fmt.Errorf("%w, and there are %d more faults", faults[0], len(faults)-1)
}

func (o VerifyOptions) selected(ctx context.Context, b bucket.Bucket) (selected []Entry, err error) {
	entries, err := list(ctx, b)
	if err != nil {
		return nil, err
	}
	if o.ID != "" {
		e, err := find(b, entries, o.ID)
		return []Entry{e}, err
	}
	if _, err := find(b, entries, Latest); err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.State == Incomplete {
			o.notef("backup %s is incomplete, and was not verified", e.ID)
		} else {
			selected = append(selected, e)
		}
	}
	return selected, nil
}

type verifier struct {
	Options
	identities []age.Identity
	meter      *meter
}

// verifyEntry takes a file that cannot be read for a fault of this backup alone.
func (v verifier) verifyEntry(ctx context.Context, b bucket.Bucket, e Entry) Verified {
	if !e.hasManifest() {
		return Verified{Info: e.Info, Faults: []error{e.Err}}
	}

	result, err := v.verify(ctx, folder{b, e.ID}, e.survey)
	if err != nil {
		result.Faults = append(result.Faults, err)
	}
	result.Info, result.Restorable = e.Info, e.Restorable
	return result
}

// verify goes on after a damaged file, so that the result names all of them.
func (v verifier) verify(ctx context.Context, d folder, s layer.Survey) (Verified, error) {
	m, err := d.manifest(ctx)
	if err != nil {
		return Verified{}, err
	}
	var r *reader // nil if the rows cannot be read
	faults := make([]error, 1+len(m.Rows))
	if m.Encrypted && len(v.identities) == 0 {
		_, err = d.Read(ctx, m.Index)
	} else {
		r, err = d.open(ctx, m, v.identities)
	}
	if isDamage(err) || errors.Is(err, ErrWrongKey) {
		faults[0], err = err, nil
	}
	if err == nil {
		v.meter.add(0, uint64(m.Index.Size))
		err = v.each(ctx, len(m.Rows), func(ctx context.Context, i int) error {
			err := v.verifyRows(ctx, d, m.Rows[i], r, i)
			if isDamage(err) {
				faults[1+i], err = err, nil
			}
			return err
		})
	}
	if err == nil {
		var more []error
		more, err = d.chain(m, cmp.Or(r, new(reader)).identities).Verify(ctx, s, r != nil, func(size uint64) error { return v.meter.pace(ctx, 0, size) })
		faults = append(faults, more...)
	}
	result := Verified{Info: m.Info, Layers: s.Layers, Decoded: r != nil}
	for _, fault := range faults {
		if fault != nil {
			result.Faults = append(result.Faults, fault)
		}
	}
	return result, err
}

func isDamage(err error) bool { return errors.As(err, new(*Damaged)) }

func (v verifier) verifyRows(ctx context.Context, d folder, f seal.File, r *reader, i int) error {
	stored, err := d.Read(ctx, f)
	if err != nil {
		return err
	}
	var keys uint64
	if r != nil {
		for _, err := range r.rows(i, stored) {
			if err != nil {
				return err
			}
			keys++
		}
	}
	return v.meter.pace(ctx, keys, uint64(f.Size))
}
