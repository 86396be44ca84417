package errcode

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
)

// ofLibrary returns the code of an error of the standard library or of gRPC, or "" if it has none.
// It does not look at wrapped errors.
//
// A bare deadline is no [Timeout], because that code promises a known outcome. Only the sender of
// the request can tell, and it does so by wrapping the error.
func ofLibrary(err error) string {
	switch err.(type) {
	case *net.OpError, *url.Error:
		return NoResponse
	}
	// gRPC's errors are recognized by their text, so that the engines need not depend on gRPC.
	text := err.Error()
	is := func(name string) bool { return strings.HasPrefix(text, "rpc error: code = "+name+" ") }
	switch {
	case err == context.Canceled, is("Canceled"):
		return Canceled
	case err == context.DeadlineExceeded, is("DeadlineExceeded"), is("Unavailable"):
		return NoResponse
	}
	return ""
}

// FromContext returns the code for a request that had no effect because its context ended with err.
func FromContext(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return Timeout
	}
	return Canceled
}
