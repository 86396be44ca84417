package admin

import "github.com/flotillakv/flotilla/internal/errcode"

// Code returns the error's code, which docs/reference/errors.md explains. It follows from the
// status, so it is also known for a server that does not send it.
func (e *Error) Code() string {
	if e.NoRoute {
		return errcode.NoRoute
	}
	return errcode.FromHTTPStatus(e.StatusCode)
}

// Code returns "no_route".
func (e *NoRoute) Code() string { return errcode.NoRoute }
