package backup

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// In a replicated bucket, files arrive late, out of order or never. These limits count pollIntervals.
const (
	// pollsUntilLate is how long a follower waits for a file before it reports a problem. A busy
	// replica nearly always lacks some file of its newest layer.
	pollsUntilLate = 5

	// pollsBetweenListings is how long a chain must be idle before a follower lists its files. A long
	// chain has too many files for a listing between every two layers.
	pollsBetweenListings = 30
)

// errGap means that the URL has later changes, and that the standby cannot reach them.
var errGap = errcode.New(errcode.FailedPrecondition, "the backups have a gap")

// absence is what the searches since the last step have learned about a missing file.
type absence struct {
	since time.Time

	// These are for a manifest.
	listedAt       time.Time
	hasLaterLayers bool
}

func (s *standbySource) absenceOf(file string) *absence {
	if s.absent[file] == nil {
		now := time.Now()
		s.absent[file] = &absence{since: now, listedAt: now}
	}
	return s.absent[file]
}

// isHole reports whether a chain has layers after a manifest that was missing. The caller must then read
// that manifest again, because the source may have written all of them meanwhile.
func (s *standbySource) isHole(ctx context.Context, d folder, number int, thorough bool) (bool, error) {
	a := s.absenceOf(d.path(layer.Name(number)))
	if !thorough && time.Since(a.listedAt) < pollsBetweenListings*pollInterval {
		_, err := d.Get(ctx, layer.Name(number+1), seal.MaxFileBytes)
		if isMissing(err) {
			return a.hasLaterLayers, nil
		}
		return err == nil, err
	}

	found, err := d.list(ctx)
	if err != nil {
		return false, err
	}
	a.listedAt, a.hasLaterLayers = time.Now(), false
	for name := range found {
		later, _ := layer.NumberOf(name)
		a.hasLaterLayers = a.hasLaterLayers || later > number
	}
	return a.hasLaterLayers, nil
}

// isObstacle reports whether err concerns one file of the backups, and not the storage or the key.
func isObstacle(err error) bool { return isDamage(err) || isLaterFormat(err) }

func isMissing(err error) bool {
	damaged, is := errors.AsType[*Damaged](err)
	return is && damaged.Why == whyMissing
}

func isLaterFormat(err error) bool {
	damaged, is := errors.AsType[*Damaged](err)
	return is && strings.HasPrefix(damaged.Why, layer.WhyLaterFormat) || errors.Is(err, errLaterFormat)
}

// lateFile returns the name of the file that a fault lacks, if the standby has never needed that file
// before. Otherwise it returns "".
func lateFile(fault error, from keyspace.Position) string {
	damaged, is := errors.AsType[*Damaged](fault)
	if !is || damaged.Why != whyMissing {
		return ""
	}

	chain, name, _ := strings.Cut(damaged.File, "/")
	if number, _ := layer.NumberOf(name); chain == from.Chain && number <= from.Layer {
		return ""
	}
	return damaged.File
}

// explainStop returns the error of a search that has found no step. fault is that of a file, and
// unreachable is a chain that begins after the position. Either may be nil. Unless the search is
// thorough, the result is nil while the missing changes are likely to arrive.
func (s *standbySource) explainStop(ctx context.Context, from keyspace.Position, fault error, unreachable *manifest, thorough bool) error {
	stays := func(advice string) error {
		return problem.Because(errGap, advice, "the standby stays at %s, because %v", showTime(from.At), fault)
	}

	switch late := lateFile(fault, from); {
	case isLaterFormat(fault):
		return stays("an upgrade of the standby, which can be promoted meanwhile")
	case late != "" && !thorough && time.Since(s.absenceOf(late).since) < pollsUntilLate*pollInterval:
		return nil
	case late != "":
		return stays("waiting, if the bucket is a replica; for a lost file, see docs/run/standby.md#continue-after-a-gap")
	case unreachable != nil && (thorough || fault != nil || s.isEstablished(ctx, unreachable)):
		return gapBefore(unreachable, from)
	case fault != nil:
		return stays("the file from another copy, or flotilla standby reload")
	}
	return nil
}

// isEstablished reports whether the predecessor of a chain can get no further layer.
func (s *standbySource) isEstablished(ctx context.Context, m *manifest) bool {
	_, err := folder{s.bucket, m.ID}.chain(m, nil).Manifest(ctx, layersOfChangeover)
	return err == nil
}

func gapBefore(m *manifest, from keyspace.Position) error {
	const reload = "flotilla standby reload, which replaces the standby's keys with those of the newest chain"
	if m.ClusterID != from.Cluster {
		return problem.Because(errGap, reload, "the standby stays at %s, because the newer chain %s belongs to another cluster than its source",
			showTime(from.At), m.ID)
	}
	return problem.Because(errGap, "waiting, if the bucket is a replica and the original has these changes; otherwise "+reload,
		"the standby stays at %s, because the backups lack the changes from then until chain %s begins at %s",
		showTime(from.At), m.ID, showTime(m.Timestamp))
}

// avoidDamage takes the error of a step that has not begun. It reports whether a shorter step, or one
// into another chain, may succeed.
func (s *standbySource) avoidDamage(err error) bool {
	damage, is := errors.AsType[*Damaged](err)
	if !is || s.damage != nil && s.damage.File == damage.File {
		return false
	}
	s.damage = damage
	return true
}

// checkFiles returns the known damage of a layer's files, or an error for the first that is missing.
func (s *standbySource) checkFiles(ctx context.Context, d folder, m *layer.Manifest) error {
	if s.damage != nil {
		chain, name, _ := strings.Cut(s.damage.File, "/")
		if number, _ := layer.NumberOf(name); chain == m.Chain && number == m.Number {
			return s.damage
		}
	}

	for _, f := range m.OwnFiles() {
		if err := d.Require(ctx, f); err != nil {
			return err
		}
	}
	return nil
}
