package server

import (
	"context"
	"fmt"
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

const (
	quotaInterval = time.Second // between two checks
	quotaPause    = time.Minute // after a failure
)

// room describes the space of the database.
type room struct {
	quota int64
	size  int64 // of the file
	least int64 // size that the last compaction left; 0: there was none
	full  bool  // the alarm is raised
}

// tight reports whether to compact: half of the room that the last compaction left is used.
func (r room) tight() bool { return r.size > r.least+max(0, r.quota-r.least)/2 }

// enough reports whether an alarm can be cleared without being raised again at once.
func (r room) enough() bool { return r.size < r.quota-r.quota/16 }

// databaseFull is the error while the alarm is raised.
type databaseFull struct{ size, quota int64 }

func (e *databaseFull) Error() string {
	return fmt.Sprintf("the database is full and takes no writes: it has %s, and quota-backend-bytes is %s; if this lasts, raise it and restart the scheduler",
		units.BytesSize(float64(e.size)), units.BytesSize(float64(e.quota)))
}

// room returns the state of the database.
func (m *etcdMember) room(quota int64) room {
	r := room{quota: quota, size: m.Server.Backend().Size()}
	for _, a := range m.Server.Alarms() {
		r.full = r.full || a.Alarm == etcdserverpb.AlarmType_NOSPACE
	}
	return r
}

// watchQuota runs until the server closes.
func (s *Server) watchQuota() {
	m, least, told, pause := s.etcd.Load(), int64(0), false, quotaInterval
	for s.env.Sleep(s.ctx, pause) == nil {
		r := m.room(int64(s.config.QuotaBackendBytes))
		r.least, pause = least, quotaInterval
		if r.full && !told {
			s.log.Error((&databaseFull{r.size, r.quota}).Error())
		}
		told = r.full
		err := m.makeRoom(s.ctx, &r)
		if err != nil && s.ctx.Err() == nil {
			s.log.Warn("the database cannot be compacted, trying again", "err", err, "pause", quotaPause)
			pause = quotaPause
		}
		if r.least != least {
			s.log.Info("database compacted", "bytes", r.least, "quota", r.quota)
		}
		least = r.least
	}
}

// makeRoom compacts the database if that is due, and clears the alarm if it can be.
func (m *etcdMember) makeRoom(ctx context.Context, r *room) error {
	if r.tight() {
		if err := m.compact(ctx); err != nil {
			return err
		}
		r.size = m.Server.Backend().Size()
		r.least = r.size
	}
	if !r.full || !r.enough() {
		return nil
	}
	_, err := m.client.AlarmDisarm(ctx, &clientv3.AlarmMember{MemberID: uint64(m.Server.MemberID()), Alarm: etcdserverpb.AlarmType_NOSPACE})
	return errors.Wrap(err, "clear the alarm")
}

// compact removes all revisions but the newest of each key, and rewrites the file without
// them.
func (m *etcdMember) compact(ctx context.Context) error {
	_, err := m.client.Compact(ctx, m.Server.KV().Rev(), clientv3.WithCompactPhysical())
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return errors.Wrap(err, "compact")
	}
	return errors.Wrap(m.Server.Backend().Defrag(), "rewrite the database")
}
