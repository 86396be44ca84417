package server

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/go-units"
	"github.com/pkg/errors"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// etcd keeps old revisions, and its file never shrinks by itself. When the file reaches the
// quota, etcd raises an alarm, refuses writes, and never clears the alarm: no scheduler can
// lead from then on. watchQuota removes old revisions and rewrites the file before that, and
// clears an alarm that was raised all the same.
//
// An alarm belongs to one member, and stops the writes of all. A member that is lost or removed
// never clears its own, so every member that has room clears an alarm that lasts. If the owner runs
// and is still full, it raises the alarm again at the next write. The members hold the same data,
// so that data stays within the largest of their quotas.

const (
	quotaInterval = time.Second // between two checks
	quotaPause    = time.Minute // after a compaction has failed

	// alarmChecks is the number of checks for which another member's alarm is left to that member.
	alarmChecks = 5
)

// room describes the space of the database.
type room struct {
	quota int64
	size  int64 // of the file
	least int64 // size that the last compaction left; 0: there was none
	full  bool  // an alarm is raised

	waited int // checks since an alarm was raised, or since those of all members were cleared
}

// tight reports whether to compact: half of the room that the last compaction left is used, or a
// new alarm cannot be cleared otherwise.
func (r *room) tight() bool {
	return r.size > r.least+max(0, r.quota-r.least)/2 || r.full && r.waited == 0 && !r.enough()
}

// enough reports whether an alarm can be cleared without being raised again at once.
func (r *room) enough() bool { return r.size < r.quota-r.quota/16 }

// disarms counts a check, and returns those of the alarmed members whose alarm to clear now.
func (r *room) disarms(alarmed []uint64, self uint64) []uint64 {
	switch r.waited++; {
	case !r.full:
		r.waited = 0
	case !r.enough():
	case r.waited > alarmChecks:
		r.waited = 0
		return alarmed
	case slices.Contains(alarmed, self):
		return []uint64{self}
	}
	return nil
}

// databaseFull is the error while the alarm is raised.
type databaseFull struct{ size, quota int64 }

func (e *databaseFull) Error() string {
	return fmt.Sprintf("the database is full and takes no writes: it has %s, and quota-backend-bytes is %s; if this lasts, raise it and restart the scheduler",
		units.BytesSize(float64(e.size)), units.BytesSize(float64(e.quota)))
}

// alarmed returns the members whose alarm is raised.
func (m *etcdMember) alarmed() (ids []uint64) {
	for _, a := range m.Server.Alarms() {
		if a.Alarm == etcdserverpb.AlarmType_NOSPACE {
			ids = append(ids, a.MemberID)
		}
	}
	return ids
}

// size returns the size of the file. It waits while the file is rewritten.
func (m *etcdMember) size() int64 { return m.Server.Backend().Size() }

// watchQuota runs until the server closes.
func (s *Server) watchQuota() {
	m, r := s.etcd.Load(), room{quota: int64(s.config.QuotaBackendBytes)}
	for pause := quotaInterval; s.env.Sleep(s.ctx, pause) == nil; {
		before := r
		r.size, r.full, pause = m.size(), len(m.alarmed()) > 0, quotaInterval
		if r.full && !before.full {
			s.log.Error((&databaseFull{r.size, r.quota}).Error())
		}
		if r.tight() {
			if err := m.compact(s.ctx); err != nil {
				s.warnUnlessClosed("the database cannot be compacted, trying again", "err", err, "pause", quotaPause)
				pause = quotaPause
				continue
			}
			r.size = m.size()
			r.least = r.size
		}
		if r.least != before.least {
			s.log.Info("database compacted", "bytes", r.least, "quota", r.quota)
		}
		if err := m.clearAlarms(s.ctx, r.disarms(m.alarmed(), m.id())); err != nil {
			s.warnUnlessClosed("the alarm of the database cannot be cleared, trying again", "err", err)
		}
	}
}

func (s *Server) warnUnlessClosed(message string, args ...any) {
	if s.ctx.Err() == nil {
		s.log.Warn(message, args...)
	}
}

func (m *etcdMember) clearAlarms(ctx context.Context, members []uint64) error {
	for _, id := range members {
		if _, err := m.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}); err != nil {
			return err
		}
	}
	return nil
}

// compact removes all revisions but the newest of each key, and rewrites the file without
// them. Defragment takes the lock that keeps etcd from installing a snapshot meanwhile.
func (m *etcdMember) compact(ctx context.Context) error {
	_, err := m.client.Compact(ctx, m.Server.KV().Rev(), clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return errors.Wrap(err, "compact")
	}
	return errors.Wrap(m.Server.Defragment(), "rewrite the database")
}
