package errcode_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

func codeOf(err error) string {
	entry, _ := errcode.Of(err)
	return entry.Code
}

func TestASentinelMatchesOnlyItself(t *testing.T) {
	first, second := errcode.New(errcode.NotFound, "gone"), errcode.New(errcode.NotFound, "gone")
	wrapped := fmt.Errorf("get: %w", first)
	require.EqualError(t, wrapped, "get: gone")
	require.ErrorIs(t, wrapped, first)
	require.NotErrorIs(t, wrapped, second)
	require.Equal(t, errcode.NotFound, codeOf(wrapped))
}

func TestTheFirstCodeOfTheTableDecides(t *testing.T) {
	away := errcode.New(errcode.Unavailable, "away")
	unknown, again := errcode.New(errcode.OutcomeUnknown, "first"), errcode.New(errcode.OutcomeUnknown, "second")
	entry, source := errcode.Of(errors.Join(away, fmt.Errorf("put: %w", unknown), again))
	require.Equal(t, errcode.OutcomeUnknown, entry.Code)
	require.Same(t, unknown, source)
}

// Other libraries also have errors with a Code method.
func TestAnUnknownCodeIsIgnored(t *testing.T) {
	foreign := errcode.New("NoSuchBucket", "foreign")
	require.Equal(t, errcode.Failed, codeOf(foreign))
	require.Equal(t, 503, errcode.HTTPStatus(foreign))
	require.Equal(t, errcode.TooOld, codeOf(errors.Join(foreign, errcode.New(errcode.TooOld, "ours"))))
}

func TestErrorsOfLibraries(t *testing.T) {
	for code, errs := range map[string][]error{
		errcode.Canceled: {context.Canceled, status.Error(codes.Canceled, "a"), &url.Error{Err: context.Canceled}},
		errcode.NoResponse: {
			context.DeadlineExceeded, &net.OpError{Err: net.ErrClosed}, &url.Error{Err: net.ErrClosed},
			status.Error(codes.Unavailable, "a"), status.Error(codes.DeadlineExceeded, "a"),
		},
		errcode.Failed: {os.ErrNotExist, status.Error(codes.Internal, "a")},
	} {
		for _, err := range errs {
			require.Equal(t, code, codeOf(fmt.Errorf("wrapped: %w", err)), err)
		}
	}
}

func TestTheDecoderKnowsWhatStoresSend(t *testing.T) {
	raw, transactional := (&request.WrongKind{}).Error(), (&request.WrongKind{Transactional: true}).Error()
	require.Equal(t, errcode.WrongDataKind, errcode.FromStoreText(raw))
	require.Equal(t, errcode.WrongDataKind, errcode.FromStoreText(transactional))
	require.True(t, errcode.SaysTransactional(transactional))
	require.False(t, errcode.SaysTransactional(raw))
	require.Equal(t, errcode.TooOld, errcode.FromStoreText((&request.TooOld{}).Error()))
	require.Equal(t, errcode.Rejected, errcode.FromStoreText("the key is empty"))
	require.True(t, errcode.SaysDiskFull((&region.DiskFull{}).Error()))
}
