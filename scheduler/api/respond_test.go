package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security"
)

// releasedStatuses lists errors with the statuses that releases give them. If errors are joined,
// the earlier row decides.
var releasedStatuses = []struct {
	status int
	errs   []error
}{
	{400, []error{badRequest("bad"), &cluster.BadRegion{}, &settings.Invalid{}, safepoint.Refuse(safepoint.Invalid, "bad")}},
	{404, []error{&absent{}, &coordinator.RegionNotFound{}, &operator.NotFound{}, &cluster.StoreNotFound{}}},
	{409, []error{
		&operator.Impossible{}, &operator.Busy{}, &operator.Limited{}, &placement.NotFit{}, &cluster.BadStore{},
		&cluster.StoreRemoved{}, &recovery.Refused{},
		safepoint.Refuse(safepoint.TooLate, "late"), safepoint.Refuse(safepoint.Conflict, "held"),
	}},
	{503, []error{
		errNotLeading, errors.New("other"), cluster.ErrNotBootstrapped, &cluster.NotRegistered{}, &cluster.StaleRegion{},
		&cluster.BadKind{}, &storage.Corrupt{}, storage.ErrGuardLost, context.Canceled, context.DeadlineExceeded,
		status.Error(codes.InvalidArgument, "bad"), &net.OpError{Err: net.ErrClosed}, syscall.ENOSPC,
		// These have another class when they end a command. The scheduler meets most as a client of the stores.
		&client.OutcomeUnknown{}, &client.Unavailable{}, &client.Canceled{Cause: context.DeadlineExceeded},
		&client.Refused{}, client.ErrConflict, client.ErrTooOld, client.ErrClosed,
		&security.HandshakeError{Ours: true}, &complaint.Bad{}, &admin.NoRoute{},
	}},
}

func responseTo(err error) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	answer(w, func(any) (any, error) { return nil, err }, nil)
	return w
}

func TestErrorsKeepTheirStatuses(t *testing.T) {
	for i, row := range releasedStatuses {
		for _, err := range row.errs {
			require.Equal(t, row.status, responseTo(err).Code, "%#v", err)
			require.Equal(t, row.status, responseTo(fmt.Errorf("wrapped: %w", err)).Code, "%#v", err)
			for _, later := range releasedStatuses[i+1:] {
				for _, other := range later.errs {
					require.Equal(t, row.status, responseTo(errors.Join(err, other)).Code, "%#v with %#v", err, other)
					if !errors.As(other, new(*safepoint.Refused)) { // releases look only at the first of these
						require.Equal(t, row.status, responseTo(errors.Join(other, err)).Code, "%#v with %#v", other, err)
					}
				}
			}
		}
	}
}

func TestTheCodeIsInAHeaderAndNotInTheBody(t *testing.T) {
	w := responseTo(&absent{"region 7"})
	require.Equal(t, "not_found", w.Header().Get("Flotilla-Error-Code"))
	require.JSONEq(t, `{"error": "region 7: not found"}`, w.Body.String())
	require.Equal(t, "unavailable", responseTo(&client.OutcomeUnknown{}).Header().Get("Flotilla-Error-Code"))

	for _, allowed := range [][]string{nil, {"POST"}} {
		w = httptest.NewRecorder()
		noRoute(w, httptest.NewRequest("GET", "http://localhost/pd/api/v1/none", nil), allowed)
		require.Equal(t, "no_route", w.Header().Get("Flotilla-Error-Code"))
	}
}
