package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// A promoted cluster's backup job writes a file about the promotion at its URL. The follower of the
// other site reads that file, and so learns that its own cluster must stop serving. See FORMAT.md.
const (
	promotionHead     = "flotilla promotion %d %s\n"
	promotionFormat   = 1
	maxPromotionBytes = 64 << 10

	pollsBetweenAnnouncements = 5
)

var promotionForm = regexp.MustCompile(`^promotion-\d{8,20}-\d{1,20}$`)

// promotionName includes the cluster, because a cluster that replaces another one at a URL may repeat its numbers.
func promotionName(p keyspace.Promotion) string {
	return fmt.Sprintf("promotion-%08d-%d", p.Number, p.Cluster)
}

func encodePromotion(p keyspace.Promotion) []byte {
	body, _ := json.Marshal(p) // it has only numbers
	body = append(body, '\n')
	return append(fmt.Appendf(nil, promotionHead, promotionFormat, seal.Hash(body)), body...)
}

func decodePromotion(name string, data []byte) (p keyspace.Promotion, _ error) {
	head, body, _ := bytes.Cut(data, []byte("\n"))
	var format int
	_, err := fmt.Sscanf(string(head)+"\n", promotionHead, &format, new(string))

	switch {
	case format > promotionFormat:
		return p, problem.NotMet("a newer release of flotilla", "%s has format %d, and this release reads up to %d", name, format, promotionFormat)
	case err != nil || string(head)+"\n" != fmt.Sprintf(promotionHead, promotionFormat, seal.Hash(body)):
		return p, &Damaged{name, "has the wrong checksum"}
	case json.Unmarshal(body, &p) != nil || promotionName(p) != name:
		return keyspace.Promotion{}, &Damaged{name, "is malformed"}
	}
	return p, nil
}

// announcePromotion writes the file of the cluster's promotion, unless the URL has it. A failure is only
// a remark, because it must not prevent a backup.
func (j *chainJob) announcePromotion(ctx context.Context, state *keyspace.Standby) {
	if state.Promotion.Number == 0 || state.Rehearsal || !j.whole() {
		return
	}

	name := promotionName(state.Promotion)
	_, err := j.bucket.Get(ctx, name, maxPromotionBytes)
	if errors.Is(err, fs.ErrNotExist) {
		err = j.bucket.Create(ctx, name, encodePromotion(state.Promotion))
	}
	if err != nil && ctx.Err() == nil && !j.announcementFails {
		j.notef("warning: the other site cannot learn that this cluster has taken its place, and may keep serving: %v", err)
	}
	j.announcementFails = err != nil
}

// keepAnnouncing notices a new number until ctx ends, also during a full backup, which may take hours.
func (j *chainJob) keepAnnouncing(ctx context.Context) {
	for env.Real().Sleep(ctx, pollsBetweenAnnouncements*pollInterval) == nil {
		if catalog, err := j.ReadCatalog(ctx); err == nil { // the job reports an outage itself
			j.announcePromotion(ctx, &catalog.Standby)
		}
	}
}

// successorOf returns the highest promotion at the URL that has replaced a cluster, or the zero value.
// If some files cannot be read, it returns the result of the others together with an error.
func (s *standbySource) successorOf(ctx context.Context, cluster uint64) (highest keyspace.Promotion, failure error) {
	objects, _, err := s.bucket.List(ctx, "")
	if err != nil {
		return highest, err
	}

	known := s.promotions
	s.promotions = make(map[string]keyspace.Promotion)
	for _, o := range objects {
		if !promotionForm.MatchString(o.Name) {
			continue
		}

		p, found := known[o.Name]
		if !found {
			if p, err = readPromotion(ctx, s.bucket, o.Name); err != nil {
				failure = cmp.Or(failure, err)
				continue
			}
		}
		s.promotions[o.Name] = p
		if p.Source == cluster && p.Number > highest.Number {
			highest = p
		}
	}
	return highest, failure
}

func readPromotion(ctx context.Context, b bucket.Bucket, name string) (keyspace.Promotion, error) {
	data, err := b.Get(ctx, name, maxPromotionBytes)
	if err != nil {
		return keyspace.Promotion{}, err
	}
	return decodePromotion(name, data)
}
