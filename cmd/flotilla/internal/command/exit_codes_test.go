package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security"
)

// releasedExit is an error with the exit code and the advice that releases give it.
type releasedExit struct {
	err  error
	exit int
	try  string
}

var errOther = errors.New("other")

// rankedExits lists the errors that can wrap each other or be joined. The earlier one decides.
var rankedExits = []releasedExit{
	{&usageError{errOther}, 2, "flotilla help"},
	{&badConfig{errOther}, 2, ""},
	{&notFound{}, 3, ""},
	{&notMet{}, 4, ""},
	{&server.NotMember{}, 4, ""},
	{&embedded.PortInUse{}, 1, "stop the process that uses it, or --port-offset 100, which moves every port"},
	{&stillRunning{look: "look"}, 6, "a longer --timeout, or look"},
	{&Signaled{Exit: 143}, 143, ""},
	{&admin.Error{StatusCode: 403}, 8, "a certificate whose name is in security.cert-admin-cn of the scheduler"},
	{&client.Refused{Reason: (&request.WrongKind{}).Error()}, 4, ""},
	{&client.OutcomeUnknown{}, 7, "read the key to see whether the write took effect"},
	{&client.Unavailable{}, 5, "flotilla status"},
	{&client.Canceled{Cause: context.DeadlineExceeded}, 6, "a longer --timeout, or flotilla status"},
	{&security.HandshakeError{Ours: true}, 8, "--ca-path, --cert-path and --key-path with files that the cluster accepts, or --client-dir"},
	{&scheduler.BadEndpoint{}, 2, "--scheduler 127.0.0.1:2379"},
	{&scheduler.Refused{Why: "unknown service pdpb.PD"}, 1, "--scheduler with a scheduler's client port; another server listens there, perhaps a store or a gateway"},
	{&scheduler.Unavailable{Endpoints: []string{"localhost:1", "localhost:2"}, Cause: errOther}, 5,
		"is a scheduler running at localhost:1,localhost:2? --scheduler or FLOTILLA_SCHEDULER names another, as does --client-dir or FLOTILLA_CLIENT_DIR"},
	{&scheduler.ClusterMismatch{}, 4, "check that all endpoints belong to the same cluster"},
	{&engine.NoRoom{Err: syscall.ENOSPC}, 1, "free space on that disk or enlarge it, then restart: no acknowledged write is lost"},
	{&node.OtherEngine{Made: "pebble"}, 4, "--engine pebble"},
	{&node.RunsAlready{}, 4, "stop that process, or start a new store with an empty --data-dir"},
	{&datadir.Damaged{Role: datadir.Store}, 1, "keep the directory as it is, restore the disk, or start a new store in an empty one"},
}

// otherExits lists the remaining errors that decide an exit code.
var otherExits = []releasedExit{
	{&badCertificate{errOther}, 2, ""},
	{&config.Error{}, 2, ""},
	{&complaint.Bad{}, 2, ""},
	{&embedded.BadDir{}, 4, ""},
	{&stillRunning{look: "look", ended: &Signaled{Exit: 130}}, 130, "look"},
	{&Signaled{Exit: 129}, 129, ""},
	{&outOfTime{}, 6, "a longer --timeout"},
	{&admin.Error{StatusCode: 400}, 1, ""},
	{&admin.Error{StatusCode: 404}, 3, ""},
	{&admin.Error{StatusCode: 405}, 1, ""},
	{&admin.Error{StatusCode: 409}, 4, ""},
	{&admin.Error{StatusCode: 500}, 1, ""},
	{&admin.Error{StatusCode: 503}, 5, "flotilla status"},
	{&admin.Error{StatusCode: 507}, 1, ""},
	{&client.Refused{Reason: (&request.WrongKind{Transactional: true}).Error()}, 4, ""},
	{&security.HandshakeError{}, 5, ""},
	{&node.OtherCluster{}, 4, "check --scheduler, or choose another --data-dir"},
	{&node.AddressTaken{Ours: 1}, 4, "an --addr or --advertise-addr that leads to this store"},
	{&node.AddressTaken{Store: 7}, 4,
		"if the disk of store 7 is lost, flotilla store remove 7, and restart this store; otherwise restore its directory, or choose another --addr"},
	{&node.Removed{}, 4, "start a new store in an empty --data-dir"},
	{&datadir.Locked{}, 4, "stop that process, or choose another --data-dir"},
	{&datadir.Newer{}, 4, "run the newer release"},
	{&datadir.Foreign{Role: datadir.Store}, 4, "an empty --data-dir, or the directory of a single store"},
	{&datadir.Damaged{Role: datadir.Scheduler}, 1,
		"keep the directory as it is, and restore the disk, or take the cluster over with --recover-cluster-id and an empty --data-dir; " +
			"if other members serve, flotilla member remove this one instead, and let it join again"},

	// The clients wrap the error of their last attempt.
	{&client.OutcomeUnknown{Cause: &client.Unavailable{}}, 7, "read the key to see whether the write took effect"},
	{&client.Unavailable{Cause: client.ErrConflict}, 5, "flotilla status"},
	{&client.Unavailable{Cause: &scheduler.Unavailable{Cause: &security.HandshakeError{Ours: true}}}, 5, "flotilla status"},
	{&client.Canceled{Cause: &client.Unavailable{}}, 5, "flotilla status"},
	{&client.Canceled{Cause: context.Canceled, Last: &client.Unavailable{}}, 1, ""},
	{&scheduler.Unavailable{Cause: &security.HandshakeError{Ours: true}}, 8, "--ca-path, --cert-path and --key-path with files that the cluster accepts, or --client-dir"},
	{&scheduler.Unavailable{Cause: &security.HandshakeError{}, End: context.DeadlineExceeded}, 5, ""},
	{&scheduler.Unavailable{Cause: errOther, End: &Signaled{Exit: 130}}, 130, ""},
	{&url.Error{Err: &security.HandshakeError{}}, 5, ""},
	{&badConfig{config.Errors{&complaint.Bad{}, &config.Error{}, &datadir.Newer{}}}, 2, ""},
	{&advised{&notMet{}, "shown, but not logged"}, 4, ""},
}

// plainFailures exit with 1, and never decide against another error.
var plainFailures = []error{
	errOther, context.Canceled, context.DeadlineExceeded, syscall.ENOSPC, &net.OpError{Err: net.ErrClosed},
	status.Error(codes.Unavailable, "down"), status.Error(codes.NotFound, "none"),
	client.ErrClosed, client.ErrConflict, client.ErrTooOld, &txnend.Stuck{},
	&scheduler.NotBootstrapped{}, &scheduler.StoreNotFound{}, &scheduler.StoreRemoved{},
	&admin.NoRoute{}, &embedded.BadOption{}, &engine.Corrupt{}, &engine.Foreign{}, &storage.Corrupt{},
}

func (want releasedExit) check(t *testing.T, err error) {
	t.Helper()
	require.Equal(t, want.exit, ExitCode(err), "%T: %v", want.err, err)
	require.Equal(t, want.try, Advice(err), "%T: %v", want.err, err)
}

func TestErrorsKeepTheirExitCodes(t *testing.T) {
	releasedExit{}.check(t, nil)
	failures := append([]error{
		&client.Refused{Reason: "other"}, &client.Refused{Reason: (&request.TooOld{}).Error()}, &scheduler.Refused{},
	}, plainFailures...)
	for _, err := range failures {
		releasedExit{err, 1, ""}.check(t, err)
	}
	for _, want := range append(otherExits, rankedExits...) {
		want.check(t, want.err)
		want.check(t, fmt.Errorf("wrapped: %w", want.err))
		for _, other := range plainFailures {
			if other != context.DeadlineExceeded || !errors.Is(want.err, context.Canceled) { // a context ends only once
				want.check(t, errors.Join(other, want.err))
			}
		}
	}
}

func TestJoinedErrorsKeepTheirExitCodes(t *testing.T) {
	for i, want := range rankedExits {
		for _, later := range rankedExits[i+1:] {
			want.check(t, errors.Join(want.err, later.err))
			want.check(t, errors.Join(later.err, want.err))
		}
	}
}

func TestAnErrorIsJSONOnlyOnRequest(t *testing.T) {
	printed := func(format string, err error) string {
		t.Setenv(errorFormatVariable, format)
		var out bytes.Buffer
		printError(&out, err, "flotilla kv get")
		return out.String()
	}
	require.Equal(t, "flotilla: key a: not found\n", printed("", NotFound("key a")))
	require.Equal(t, `{"code":"not_found","error":"key a: not found"}`+"\n", printed("json", NotFound("key a")))
	require.Equal(t, `{"code":"usage","error":"a\nb","try":"flotilla kv get --help"}`+"\n", printed("json", Usage(errors.New("a\nb"))))
}
