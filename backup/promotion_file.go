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
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// A promoted cluster's backup job writes a file about the promotion at its URL. The follower of the
// other site reads that file, and so learns that its own cluster must stop serving. A standby's job writes
// a file that withdraws the cluster's last promotion. See FORMAT.md.
const (
	promotionHead     = "flotilla promotion %d %s\n"
	promotionFormat   = 1
	maxPromotionBytes = 64 << 10

	pollsBetweenAnnouncements = 5
)

var promotionForm = regexp.MustCompile(`^(promotion|standby)-\d{8,20}-\d{1,20}$`)

// announcement is what one of these files says.
type announcement struct {
	keyspace.Promotion
	withdrawn bool // the cluster has become a standby since; the number is 0 if it was never promoted
}

// name includes the cluster, because a cluster that replaces another one at a URL may repeat its numbers.
func (a announcement) name() string {
	kind := "promotion"
	if a.withdrawn {
		kind = "standby"
	}
	return fmt.Sprintf("%s-%08d-%d", kind, a.Number, a.Cluster)
}

func encodePromotion(p keyspace.Promotion) []byte {
	body, _ := json.Marshal(p) // it has only numbers
	body = append(body, '\n')
	return append(fmt.Appendf(nil, promotionHead, promotionFormat, seal.Hash(body)), body...)
}

func decodePromotion(name string, data []byte) (p announcement, _ error) {
	p.withdrawn = strings.HasPrefix(name, "standby")
	head, body, _ := bytes.Cut(data, []byte("\n"))
	var format int
	_, err := fmt.Sscanf(string(head)+"\n", promotionHead, &format, new(string))

	switch {
	case format > promotionFormat:
		return p, problem.NotMet("a newer release of flotilla", "%s has format %d, and this release reads up to %d", name, format, promotionFormat)
	case err != nil || string(head)+"\n" != fmt.Sprintf(promotionHead, promotionFormat, seal.Hash(body)):
		return p, &Damaged{name, "has the wrong checksum"}
	case json.Unmarshal(body, &p.Promotion) != nil || p.name() != name:
		return announcement{}, &Damaged{name, "is malformed"}
	}
	return p, nil
}

// announcePromotion writes the file of the cluster's promotion, or of its withdrawal, unless the URL has it.
// A failure is only a remark, because it must not prevent a backup.
func (j *chainJob) announcePromotion(ctx context.Context, state *keyspace.Standby) {
	a := announcement{state.Promotion, state.Follows()}
	if a.Number == 0 && !a.withdrawn || state.Rehearsal || !j.whole() {
		return
	}

	a.Cluster = j.Scheduler.ClusterID()
	name := a.name()
	_, err := j.bucket.Get(ctx, name, maxPromotionBytes)
	if errors.Is(err, fs.ErrNotExist) {
		err = j.bucket.Create(ctx, name, encodePromotion(a.Promotion))
	}
	if err != nil && ctx.Err() == nil && !j.announcementFails {
		j.notef("warning: the other site cannot learn whether this cluster has taken its place, and may keep serving: %v", err)
	}
	j.announcementFails = err != nil
}

// watchRole announces each new role, also during a full backup, which may take hours. It returns when ctx
// has ended, or if done returns true. It also notes a demotion, of which an idle chain would learn too late.
func (j *chainJob) watchRole(ctx context.Context, done func(*keyspace.Standby) bool) {
	for polls := 0; env.Real().Sleep(ctx, pollInterval) == nil; polls++ {
		brief, cancel := context.WithTimeout(ctx, clusterTimeout)
		role, err := j.Scheduler.Role(brief)
		cancel()
		if err != nil { // the job reports an outage itself
			continue
		}

		state := &role.Standby
		if done(state) {
			return
		}
		j.switching.Store(state.Role == keyspace.Demoted && role.ClusterTime(time.Now()).Sub(timeOf(state.Since)) < switchTime)
		if polls%pollsBetweenAnnouncements == 0 {
			j.announcePromotion(ctx, state)
		}
	}
}

// successorOf returns the highest promotion at the URL that has replaced a cluster, or the zero value.
// If some files cannot be read, it returns the result of the others together with an error.
func (s *standbySource) successorOf(ctx context.Context, cluster uint64) (highest announcement, failure error) {
	objects, folders, err := s.bucket.List(ctx, "")
	if err != nil {
		return highest, err
	}

	known := s.promotions
	s.promotions = make(map[string]announcement)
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
		if p.Source == cluster && (p.Number > highest.Number || p.Number == highest.Number && p.withdrawn) {
			highest = p
		}
	}

	// A mistyped path, or a mount that is down, must not pass for a site that was never promoted.
	if len(s.promotions) == 0 && !slices.ContainsFunc(folders, idForm.MatchString) {
		failure = cmp.Or(failure, problem.NotMet("check the URL and its mount, and that the other site's backup job runs",
			"%s has no file of the other site", s.bucket))
	}
	return highest, failure
}

func readPromotion(ctx context.Context, b bucket.Bucket, name string) (announcement, error) {
	data, err := b.Get(ctx, name, maxPromotionBytes)
	if err != nil {
		return announcement{}, err
	}
	return decodePromotion(name, data)
}
