package member

import (
	"fmt"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Excluded means that this member cannot be in its cluster: it was removed, it has lost its data,
// or the cluster rejects it. Programs see it as server.NotMember.
type Excluded struct{ Why string }

func (e *Excluded) Error() string { return e.Why }

func notMember(format string, args ...any) error { return &Excluded{fmt.Sprintf(format, args...)} }

func (m *Member) removed() error {
	how := " with --join"
	if m.config.Join != "" || len(m.config.otherFounders()) > 0 {
		how = ""
	}
	return notMember("member %s was removed from its cluster: to add it again, empty %s and start it%s",
		m.config.Name, m.config.DataDir, how)
}

func (m *Member) unfinishedJoin() error {
	return notMember("data directory %s has begun to join a cluster: start it with --join again, or empty it",
		m.config.DataDir)
}

// NoMajority returns the error for a request that needs a leader while this member knows none.
func (m *Member) NoMajority() error {
	return errors.Errorf("member %s %s of the members must run", m.config.Name, phrase.NoMajority)
}

// final reports whether another attempt would meet the same error.
func final(err error) bool {
	return errors.As(err, new(*Excluded)) || errors.As(err, new(*storage.Corrupt)) || errors.As(err, new(*complaint.Bad))
}

// refuse returns the error that rejects an HTTP request.
func refuse(status int, format string, args ...any) error {
	return &admin.Error{StatusCode: status, Message: fmt.Sprintf(format, args...)}
}
