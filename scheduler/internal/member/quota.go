package member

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

// DatabaseFull returns an error while the database accepts no writes because of its quota.
func (m *Member) DatabaseFull() error {
	if e := m.etcd.Load(); e != nil && len(e.alarmed()) > 0 {
		return &databaseFull{e.size(), m.config.QuotaBackendBytes}
	}
	return nil
}

// alarmed returns the members whose alarm is raised.
func (e *localEtcd) alarmed() (ids []uint64) {
	for _, a := range e.Server.Alarms() {
		if a.Alarm == etcdserverpb.AlarmType_NOSPACE {
			ids = append(ids, a.MemberID)
		}
	}
	return ids
}

// size returns the size of the file. It waits while the file is rewritten.
func (e *localEtcd) size() int64 { return e.Server.Backend().Size() }

// watchQuota runs until the member closes.
func (m *Member) watchQuota() {
	e, r := m.etcd.Load(), room{quota: m.config.QuotaBackendBytes}
	for pause := quotaInterval; m.env.Sleep(m.ctx, pause) == nil; {
		before := r
		r.size, r.full, pause = e.size(), len(e.alarmed()) > 0, quotaInterval
		if r.full && !before.full {
			m.log.Error((&databaseFull{r.size, r.quota}).Error())
		}
		if r.tight() {
			if err := m.Compact(m.ctx); err != nil {
				m.warnUnlessClosed("the database cannot be compacted, trying again", "err", err, "pause", quotaPause)
				pause = quotaPause
				continue
			}
			r.size = e.size()
			r.least = r.size
		}
		if r.least != before.least {
			m.log.Info("database compacted", "bytes", r.least, "quota", r.quota)
		}
		if err := e.clearAlarms(m.ctx, r.disarms(e.alarmed(), e.id())); err != nil {
			m.warnUnlessClosed("the alarm of the database cannot be cleared, trying again", "err", err)
		}
	}
}

func (m *Member) warnUnlessClosed(message string, args ...any) {
	if m.ctx.Err() == nil {
		m.log.Warn(message, args...)
	}
}

func (e *localEtcd) clearAlarms(ctx context.Context, members []uint64) error {
	for _, id := range members {
		if _, err := e.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: id, Alarm: etcdserverpb.AlarmType_NOSPACE}); err != nil {
			return err
		}
	}
	return nil
}

// Compact removes all revisions but the newest of each key, and rewrites the file without
// them. Defragment takes the lock that keeps etcd from installing a snapshot meanwhile.
func (m *Member) Compact(ctx context.Context) error {
	e := m.etcd.Load()
	_, err := e.client.Compact(ctx, e.Server.KV().Rev(), clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return errors.Wrap(err, "compact")
	}
	return errors.Wrap(e.Server.Defragment(), "rewrite the database")
}
